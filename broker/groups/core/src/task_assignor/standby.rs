//! Places the standby tasks. A process has each task at most once. Among the other processes, those whose rack-aware
//! tags differ most from the task's other members come first, then the members that have the state, then the idlest.

use std::collections::BTreeSet;

use super::problem::{AssignorConfig, Placement, Problem};

struct Placer<'a> {
    problem: &'a Problem<'a>,
    tags: &'a [String],
    /// The number of tasks of each member, in all roles.
    loads: Vec<usize>,
    by_load: BTreeSet<(usize, usize, usize)>,
}

/// Adds standby tasks to the stateful tasks, as far as there are processes for them.
pub fn add(problem: &Problem<'_>, config: AssignorConfig<'_>, placements: &mut [Placement]) {
    let wanted = |placement: &Placement| {
        let free_processes = problem.processes.len() - 1 - usize::from(placement.warmup.is_some());
        config.standby_replicas.min(free_processes)
    };
    let mut placer = Placer::new(problem, config.rack_aware_tags, placements);
    let tasks = problem.tasks.iter().zip(placements);
    let mut stateful: Vec<_> = tasks.filter(|(task, _)| task.is_stateful).collect();
    let standbys: usize = stateful.iter().map(|(_, placement)| wanted(placement)).sum();
    let quota = (placer.loads.iter().sum::<usize>() + standbys).div_ceil(problem.members.len());
    for (task, placement) in &mut stateful {
        let with_state = task
            .standbys
            .iter()
            .chain(&task.active)
            .chain(&task.warmup)
            .chain(&task.with_state);
        for &member in with_state {
            if placement.standbys.len() < wanted(placement)
                && placer.loads[member] < quota
                && placer.shared_tags(placement, member) == Some(placer.shared_tags_min(placement))
            {
                placer.place(placement, member);
            }
        }
    }
    for (_, placement) in stateful {
        while placement.standbys.len() < wanted(placement) {
            let best = Some(placer.shared_tags_min(placement));
            let mut members = placer.by_load.iter().map(|(.., member)| *member);
            let member = members.find(|member| placer.shared_tags(placement, *member) == best);
            placer.place(placement, member.expect("a process without the task is left"));
        }
    }
}

impl<'a> Placer<'a> {
    fn new(problem: &'a Problem<'a>, tags: &'a [String], placements: &[Placement]) -> Self {
        let mut loads = vec![0; problem.members.len()];
        (placements.iter().flat_map(Placement::members)).for_each(|member| loads[member] += 1);
        let rank = |(member, load): (usize, &usize)| (*load, problem.thread_of[member], member);
        Self {
            problem,
            tags,
            by_load: loads.iter().enumerate().map(rank).collect(),
            loads,
        }
    }

    /// Counts the tag values that a member shares with the task's members. Returns `None` if its process has the task.
    fn shared_tags(&self, placement: &Placement, member: usize) -> Option<usize> {
        let Problem {
            members, process_of, ..
        } = self.problem;
        let shared_with = |other: usize| {
            let is_shared = |tag: &&String| members[member].tags.get(*tag) == members[other].tags.get(*tag);
            (process_of[other] != process_of[member]).then(|| self.tags.iter().filter(is_shared).count())
        };
        placement.members().map(shared_with).sum()
    }

    fn shared_tags_min(&self, placement: &Placement) -> usize {
        // All members of a process have the same tags.
        let processes = self
            .problem
            .processes
            .iter()
            .take_while(|_| !self.tags.is_empty());
        let shared = processes.filter_map(|members| self.shared_tags(placement, members[0]));
        shared.min().unwrap_or(0)
    }

    fn place(&mut self, placement: &mut Placement, member: usize) {
        let load = &mut self.loads[member];
        let thread = self.problem.thread_of[member];
        self.by_load.remove(&(*load, thread, member));
        *load += 1;
        self.by_load.insert((*load, thread, member));
        placement.standbys.push(member);
    }
}
