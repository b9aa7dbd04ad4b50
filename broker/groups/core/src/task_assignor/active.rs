//! Balances the active tasks: the counts of two members differ by at most one.

use std::collections::BTreeSet;

use super::problem::Problem;

/// How many more tasks each member may get. If the tasks do not divide evenly, some members get one extra task, and
/// each process gets its share of those.
struct Quotas<'a> {
    problem: &'a Problem<'a>,
    counts: Vec<usize>,
    even_count: usize,
    extras_left: usize,
    extras_left_by_process: Vec<usize>,
}

impl<'a> Quotas<'a> {
    fn new(problem: &'a Problem<'a>) -> Self {
        let tasks = problem.tasks.len();
        let members = problem.members.len();
        let extras = tasks % members;
        let share = |process: &Vec<usize>| (extras * process.len()).div_ceil(members);
        Self {
            problem,
            counts: vec![0; members],
            even_count: tasks / members,
            extras_left: extras,
            extras_left_by_process: problem.processes.iter().map(share).collect(),
        }
    }

    /// Counts a task for the member and returns true, unless the member is full.
    fn try_add(&mut self, member: usize) -> bool {
        if self.even_count <= self.counts[member] {
            let of_process = &mut self.extras_left_by_process[self.problem.process_of[member]];
            if self.even_count < self.counts[member] || self.extras_left == 0 || *of_process == 0 {
                return false;
            }
            self.extras_left -= 1;
            *of_process -= 1;
        }
        self.counts[member] += 1;
        true
    }
}

/// Returns the member of each task.
pub fn balance(problem: &Problem<'_>) -> Vec<usize> {
    let tasks = &problem.tasks;
    let mut quotas = Quotas::new(problem);
    let mut owners = vec![None; tasks.len()];
    // A member with too many tasks releases its last ones in this order: those that another member is warming up, and
    // then the highest partitions, which takes from every subtopology alike.
    let mut order: Vec<usize> = (0..tasks.len()).collect();
    order.sort_by_key(|index| (tasks[*index].warmup.is_some(), tasks[*index].id.partition));
    for &index in &order {
        owners[index] = tasks[index].active.filter(|member| quotas.try_add(*member));
    }
    for &index in order.iter().rev() {
        let task = &tasks[index];
        let mut with_state = task
            .warmup
            .iter()
            .chain(&task.standbys)
            .chain(&task.with_state)
            .copied();
        owners[index] = owners[index].or_else(|| with_state.find(|member| quotas.try_add(*member)));
    }
    let rank = |member: usize, count: usize| (count, problem.thread_of[member], member);
    let counts = quotas.counts.iter().enumerate();
    let mut by_load: BTreeSet<_> = counts.map(|(member, count)| rank(member, *count)).collect();
    let mut least_loaded = || loop {
        let (count, _, member) = by_load
            .pop_first()
            .expect("the quotas add up to the number of tasks");
        if quotas.try_add(member) {
            by_load.insert(rank(member, count + 1));
            return member;
        }
    };
    owners
        .into_iter()
        .map(|owner| owner.unwrap_or_else(&mut least_loaded))
        .collect()
}
