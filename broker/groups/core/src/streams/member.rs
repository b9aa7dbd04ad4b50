//! A member of a streams group, and how far its copies of state have got.

use std::sync::Arc;

use ids::Moment;

use crate::consumer_record::MemberState;
use crate::settings::StreamsConfig;
use crate::streams_record::{StreamsAssignment, StreamsMemberMetadata};
use crate::tasks::{TaskId, TaskOffsets, TaskRole, Tasks};
use crate::types::Epoch;

/// A stream thread.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub metadata: StreamsMemberMetadata,
    pub current: StreamsAssignment,
    pub target: Arc<Tasks>,
    /// When the member's tasks last changed, or when this coordinator loaded them.
    pub changed_at: Moment,
    /// The offsets are not stored, because a member sends them again to a new coordinator.
    pub task_offsets: TaskOffsets,
    pub task_end_offsets: TaskOffsets,
    /// True once the member has sent a heartbeat in a version that does not support warm-up tasks.
    pub is_old_client: bool,
}

impl Member {
    /// Returns true if the member has the target assignment of this epoch.
    pub fn is_reconciled_to(&self, epoch: Epoch) -> bool {
        self.current.state == MemberState::Stable && self.current.epoch == epoch
    }

    /// Returns true if the member can take over a task without a long restoration. A warm-up task whose lag the member
    /// never reports counts as caught up after two reporting intervals, so that it cannot hold its move up for ever.
    pub fn is_caught_up(&self, task: &TaskId, config: &StreamsConfig, now: Moment) -> bool {
        let known = |offsets: &TaskOffsets| offsets.get(task).copied().filter(|offset| *offset != i64::MAX);
        match known(&self.task_offsets).zip(known(&self.task_end_offsets)) {
            Some((offset, end)) => end.saturating_sub(offset) <= config.acceptable_recovery_lag,
            None => {
                self.current
                    .assigned
                    .get(task)
                    .is_some_and(|owned| owned.role == TaskRole::Warmup)
                    && now.since(self.changed_at) >= 2 * config.task_offset_interval
            }
        }
    }
}
