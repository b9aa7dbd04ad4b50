//! The input of the task assignor. Members and processes are referred to by their indexes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::tasks::{TaskId, TaskOffsets, TaskRole, Tasks};

/// The part of a group's configuration that the assignor reads.
#[derive(Clone, Copy, Debug)]
pub struct AssignorConfig<'a> {
    pub standby_replicas: usize,
    pub warmup_replicas: usize,
    pub rack_aware_tags: &'a [String],
}

/// What the assignor knows about a member.
#[derive(Clone, Debug)]
pub struct MemberSpec<'a> {
    /// The members of one process share its state directory.
    pub process: &'a str,
    pub tags: &'a BTreeMap<String, String>,
    /// The member's last target assignment.
    pub previous: &'a Tasks,
    /// The tasks whose state the member is keeping up to date.
    pub running: BTreeSet<&'a TaskId>,
    /// How far the member's copies of state have got, including those that it does not run.
    pub offsets: &'a TaskOffsets,
    /// The tasks that the member can take over without a long restoration.
    pub caught_up: BTreeSet<&'a TaskId>,
    /// False if the client is too old to report when a warm-up task has caught up.
    pub can_warm_up: bool,
}

/// A task, with the members that had it in the last target assignment.
#[derive(Debug)]
pub struct Task {
    pub id: TaskId,
    pub is_stateful: bool,
    pub active: Option<usize>,
    pub warmup: Option<usize>,
    pub standbys: Vec<usize>,
    /// The members that report state for the task, the most recent state first.
    pub with_state: Vec<usize>,
}

/// The members of one task in the new assignment.
#[derive(Debug)]
pub struct Placement {
    pub active: usize,
    pub warmup: Option<usize>,
    pub standbys: Vec<usize>,
}

impl Placement {
    /// Returns all members that have the task.
    pub fn members(&self) -> impl Iterator<Item = usize> {
        [self.active]
            .into_iter()
            .chain(self.warmup)
            .chain(self.standbys.iter().copied())
    }
}

/// The tasks and the members.
#[derive(Debug)]
pub struct Problem<'a> {
    pub tasks: Vec<Task>,
    pub members: &'a [MemberSpec<'a>],
    /// The process of each member.
    pub process_of: Vec<usize>,
    /// The members of each process.
    pub processes: Vec<Vec<usize>>,
    /// The position of each member within its process. Breaking ties by it spreads tasks over the processes.
    pub thread_of: Vec<usize>,
}

impl<'a> Problem<'a> {
    /// Indexes the members' earlier tasks. Tasks that no longer exist are ignored.
    pub fn new(tasks: Vec<(TaskId, bool)>, members: &'a [MemberSpec<'a>]) -> Self {
        let new_task = |(id, is_stateful)| Task {
            id,
            is_stateful,
            active: None,
            warmup: None,
            standbys: Vec::new(),
            with_state: Vec::new(),
        };
        let mut problem = Self {
            tasks: tasks.into_iter().map(new_task).collect(),
            members,
            process_of: Vec::new(),
            processes: Vec::new(),
            thread_of: Vec::new(),
        };
        let mut process_indexes = BTreeMap::new();
        for (index, member) in members.iter().enumerate() {
            let process = *process_indexes.entry(member.process).or_insert_with(|| {
                problem.processes.push(Vec::new());
                problem.processes.len() - 1
            });
            problem.process_of.push(process);
            problem.thread_of.push(problem.processes[process].len());
            problem.processes[process].push(index);
            problem.add_history(index, member);
        }
        for task in &mut problem.tasks {
            (task.with_state).sort_by_key(|member| Reverse(members[*member].offsets[&task.id]));
        }
        problem
    }

    fn add_history(&mut self, index: usize, member: &MemberSpec<'_>) {
        for (id, role) in member.previous {
            match (self.task_mut(id), role) {
                (Some(task), TaskRole::Active) => task.active = Some(index),
                (Some(task), TaskRole::Warmup) => task.warmup = Some(index),
                (Some(task), TaskRole::Standby) => task.standbys.push(index),
                (None, _) => {}
            }
        }
        for id in member.offsets.keys() {
            if let Some(task) = self.task_mut(id) {
                task.with_state.push(index);
            }
        }
    }

    fn task_mut(&mut self, id: &TaskId) -> Option<&mut Task> {
        let index = self.tasks.binary_search_by(|task| task.id.cmp(id)).ok()?;
        self.tasks.get_mut(index)
    }
}
