//! A replica in the follower role.

use super::assignment::ReplicaAssignment;
use super::effect::Effect;
use super::missed_marker::AppendedFetch;
use crate::offsets::{HighWatermark, LogOffsets, LogStart};

/// The state of a follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowerState {
    pub(super) assignment: ReplicaAssignment,
    pub(super) log: LogOffsets,
    /// A second copy from the same leader would be the same, so the log is copied again at most once per leader epoch.
    has_copied_again: bool,
}

impl FollowerState {
    pub(super) fn new(assignment: ReplicaAssignment, log: LogOffsets) -> Self {
        Self {
            assignment,
            log,
            has_copied_again: false,
        }
    }

    /// Returns the offsets of the local log.
    #[must_use]
    pub fn log(&self) -> LogOffsets {
        self.log
    }

    /// Starts fetching, or stops if the partition has no leader.
    pub(super) fn fetch_effects(&self) -> Vec<Effect> {
        let state = &self.assignment.state;
        vec![match state.leader {
            Some(leader) => Effect::StartFetching {
                leader,
                leader_epoch: state.leader_epoch,
                from: self.log.end,
            },
            None => Effect::StopFetching,
        }]
    }

    /// Applies a new assignment from the metadata image.
    pub(super) fn apply_assignment(&mut self, new: ReplicaAssignment) -> Vec<Effect> {
        let current = &self.assignment.state;
        let same_leadership =
            current.leader == new.state.leader && current.leader_epoch == new.state.leader_epoch;
        self.assignment = new;
        if same_leadership {
            return Vec::new();
        }
        self.has_copied_again = false;
        let mut effects = self.fetch_effects();
        effects.push(Effect::RoleChanged);
        effects
    }

    pub(super) fn must_copy_log_again(&mut self, fetch: &AppendedFetch) -> bool {
        let must_copy = !self.has_copied_again && fetch.shows_missed_marker(self.log.end);
        self.has_copied_again |= must_copy;
        must_copy
    }

    /// Applies the leader's high watermark and log start offset (F-25).
    pub(super) fn apply_leader_offsets(
        &mut self,
        high_watermark: HighWatermark,
        log_start: LogStart,
    ) -> Vec<Effect> {
        let mut effects = Vec::new();
        let known = HighWatermark(high_watermark.0.min(self.log.end.0));
        if self.log.high_watermark < known {
            self.log.high_watermark = known;
            effects.push(Effect::HighWatermarkMoved { to: known });
        }
        let start = LogStart(log_start.0.min(self.log.high_watermark.0));
        if self.log.start < start {
            self.log.start = start;
            effects.push(Effect::LogStartMoved { to: start });
        }
        effects
    }
}
