//! Publishes whether a log counts in an election, and which records it lacks.
//!
//! This module must not decide when a log counts. `broker_core::log_trust` decides that.

use super::LocalPartition;
use crate::shared::LaneContext;
use crate::stalled_work::Work;

impl LocalPartition {
    /// Draws the conclusions from a new assignment for the records that the log lacks.
    pub(super) fn resolve_missing_records(&mut self, shared: &LaneContext) {
        if !self.log.gaps().is_empty() {
            // The object store may have them.
            self.apply_retention(shared);
        }
        self.resolve_short_log(shared);
        self.publish_completeness(shared);
    }

    /// Call it after the log may have lost or regained records.
    pub(super) fn publish_completeness(&self, shared: &LaneContext) {
        self.publish_damage(shared);
        let assignment = self.replica.assignment();
        let gap = self.log.gaps().first();
        shared.dirs.review_distrust(&self.handle.name, |reason| {
            reason.in_state(&assignment.state, assignment.me, gap.is_some())
        });
        let missing_end = self.handle.missing_end.lock().map(|(end, _)| end);
        let cause = match (gap, missing_end) {
            (Some(gap), _) => format!(
                "a segment is missing or damaged, so it lacks the offsets {} to {}",
                gap.offsets.start,
                gap.offsets.end.0 - 1
            ),
            (None, Some(end)) => format!("it lacks committed records below offset {end}, which it once had"),
            (None, None) => return self.handle.stalled.clear(Work::MissingRecords),
        };
        // A controller of this release replaces such a leader by itself.
        let is_replaceable = assignment.state.leader == Some(assignment.me) && assignment.state.isr.len() > 1;
        let next_step = if gap.is_some() && is_replaceable {
            "upgrade the controllers, or restart this broker, so that another replica leads; this one then copies the records"
        } else {
            "start the partition's other brokers; this one then copies the records, or lists them as lost"
        };
        self.handle
            .stalled
            .record(Work::MissingRecords, cause, next_step.to_owned(), shared.now());
    }
}
