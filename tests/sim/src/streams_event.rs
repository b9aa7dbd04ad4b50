//! What the checkers learn about the streams group.

use std::collections::BTreeSet;

use groups_core::{MemberId, TaskId, TaskRole, Tasks, tasks_in_role};
use ids::LeaderEpoch;

/// An event of the streams group. Its epoch is the leader epoch of the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamsEvent {
    /// The coordinator starts to serve, with these members from its log.
    Loaded(LeaderEpoch, BTreeSet<MemberId>),
    /// The coordinator appended a record, after which its log has these members.
    Stored(LeaderEpoch, BTreeSet<MemberId>),
    /// The coordinator responds to a member with these active tasks.
    Assigned(LeaderEpoch, MemberId, BTreeSet<TaskId>),
    /// A member now runs these active tasks.
    Running(MemberId, BTreeSet<TaskId>),
}

/// Returns the active ones among a member's tasks.
#[must_use]
pub fn active_tasks(tasks: &Tasks) -> BTreeSet<TaskId> {
    tasks_in_role(tasks, TaskRole::Active).cloned().collect()
}
