//! The sticky task assignor of streams groups (Z-5).
//!
//! ```text
//!  balance the active tasks,   ─►  leave a stateful task where its state is,  ─►  add the standby tasks
//!  and move as few as possible     until its new member has warmed up             in other processes
//! ```
//! The result is the target assignment, warm-up tasks included. When a warm-up task has caught up, the group runs the
//! assignor again, which then completes the move.

mod active;
mod problem;
mod standby;
#[cfg(test)]
mod tests;
mod warmup;

use self::problem::Problem;
pub(super) use self::problem::{AssignorConfig, MemberSpec};
use super::tasks::{TaskId, TaskRole, Tasks};

/// Returns the tasks of each member, in the order of `members`. `tasks` is sorted, and tells which tasks have state.
pub(super) fn assign(
    tasks: Vec<(TaskId, bool)>,
    members: &[MemberSpec<'_>],
    config: AssignorConfig<'_>,
) -> Vec<Tasks> {
    let mut result = vec![Tasks::new(); members.len()];
    if members.is_empty() {
        return result;
    }
    let problem = Problem::new(tasks, members);
    let balanced = active::balance(&problem);
    let mut placements = warmup::delay_moves(&problem, &balanced, config.warmup_replicas);
    standby::add(&problem, config, &mut placements);
    for (task, placement) in problem.tasks.iter().zip(placements) {
        result[placement.active].insert(task.id.clone(), TaskRole::Active);
        let warmup = placement.warmup.map(|member| (member, TaskRole::Warmup));
        let standbys = placement
            .standbys
            .into_iter()
            .map(|member| (member, TaskRole::Standby));
        for (member, role) in standbys.chain(warmup) {
            result[member].insert(task.id.clone(), role);
        }
    }
    result
}
