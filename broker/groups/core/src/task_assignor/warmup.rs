//! Delays the move of a stateful task until its new member has the state, so that the task does not stop meanwhile.

use super::problem::{Placement, Problem, Task};

/// Turns the balanced members of the tasks into placements with at most `warmups_max` warm-up tasks. A task that must
/// wait but gets no warm-up task moves in a later assignment.
pub fn delay_moves(problem: &Problem<'_>, balanced: &[usize], warmups_max: usize) -> Vec<Placement> {
    let place = |(task, member): (&Task, &usize)| {
        let interim = if warmups_max > 0 {
            interim_member(problem, task, *member)
        } else {
            None
        };
        Placement {
            active: interim.unwrap_or(*member),
            warmup: None,
            standbys: Vec::new(),
        }
    };
    let mut placements: Vec<_> = problem.tasks.iter().zip(balanced).map(place).collect();
    let mut waiting: Vec<_> = (0..balanced.len())
        .filter(|index| placements[*index].active != balanced[*index])
        .collect();
    // The warm-up tasks that are running continue.
    waiting.sort_by_key(|index| problem.tasks[*index].warmup != Some(balanced[*index]));
    for index in waiting.into_iter().take(warmups_max) {
        placements[index].warmup = Some(balanced[index]);
    }
    placements
}

/// Returns the member that runs a task until `next` has caught up, or `None` if waiting gains nothing.
fn interim_member(problem: &Problem<'_>, task: &Task, next: usize) -> Option<usize> {
    let member = &problem.members[next];
    if !task.is_stateful
        || task.active == Some(next)
        || !member.can_warm_up
        || member.caught_up.contains(&task.id)
    {
        return None;
    }
    let is_running = |member: &usize| problem.members[*member].running.contains(&task.id);
    let is_local = |member: &usize| problem.process_of[*member] == problem.process_of[next];
    if let Some(active) = task.active.filter(is_running) {
        return Some(active).filter(|active| !is_local(active));
    }
    // The task has lost its active member, and a standby task takes over.
    let mut standbys = task.standbys.iter().copied().filter(is_running);
    if standbys.clone().any(|standby| is_local(&standby)) {
        None
    } else {
        standbys.next()
    }
}
