//! A log that lacks records below its end: copies them from the leader, or reports them as lost.
//!
//! This module must not decide which. `broker_core::log_gap` decides that.

use broker_core::log_gap::{GapAction, GapResponse};
use broker_core::log_trust::Distrust;
use broker_core::replica_fetcher::LogWriteOutcome;
use broker_core::short_log::EarlierEnds;
use ids::Offset;
use local_log::{Gap, LogFault};
use metadata::loss::LossEvidence;
use tracing::{info, warn};
use wire::batch::BatchHeader;

use super::LocalPartition;
use crate::fetched_data::FollowerOp;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Reports the gaps of a log that has just been opened.
    pub(super) fn notice_gaps(&self, shared: &LaneContext) {
        for gap in self.log.gaps() {
            warn!(partition = %self.handle.name, from = gap.offsets.start.0, to = gap.offsets.end.0,
                "a segment is missing or damaged; the records at these offsets are lost unless another replica has them");
            shared.dirs.distrust(&self.handle.name, Distrust::Incomplete);
        }
    }

    /// Gives up the gaps of a leader whose partition has no other copy.
    pub(super) fn accept_gaps_if_alone(&mut self, shared: &LaneContext) {
        let assignment = self.replica.assignment();
        let is_alone = assignment.state.replicas.len() == assignment.state.adding_replicas.len() + 1;
        let Some(gap) = self
            .log
            .gaps()
            .first()
            .filter(|_| is_alone && self.handle.is_leader())
        else {
            return;
        };
        // Retention then removes the local segments up to the gap, so that the object store serves it.
        let remote = self.log.config().remote;
        if remote.is_some_and(|remote| remote.is_stale || gap.offsets.end <= remote.end) {
            return;
        }
        if let Err(fault) = self.give_up_gaps_below(shared, self.log.log_end()) {
            self.handle_fault(shared, "cannot write the segment checkpoint", &fault);
        }
    }

    /// Handles the response to a fetch at the first gap. Returns `None` if it applies as to any other log.
    pub(super) fn on_fetched_at_gap(
        &mut self,
        shared: &LaneContext,
        op: &FollowerOp,
    ) -> Result<Option<LogWriteOutcome>, LogFault> {
        let Some(gap) = self.log.gaps().first().cloned() else {
            return Ok(None);
        };
        let assignment = self.replica.assignment();
        if assignment.state.is_in_isr_or_elr(assignment.me) {
            // The controller could still elect this log. The next heartbeat ends that.
            return Ok(Some(LogWriteOutcome::CorruptRecords));
        }
        match op {
            FollowerOp::Append { from, .. } if *from != gap.offsets.start => {}
            FollowerOp::Append {
                batches,
                high_watermark,
                ..
            } => {
                let response = GapResponse {
                    gap: gap.offsets.clone(),
                    first_batch: BatchHeader::parse(batches)
                        .ok()
                        .map(|header| Offset(header.base_offset)),
                    leader_high_watermark: *high_watermark,
                    lost_compacted_records: gap.is_certain && self.log.config().cleanup.compacts(),
                };
                match response.action() {
                    GapAction::Wait => {}
                    GapAction::CopyFromGap => self.copy_again_from(shared, gap.offsets.start)?,
                    GapAction::CopyAll => self.copy_again_from(shared, self.log.log_start())?,
                    GapAction::Accept => self.give_up_gaps_below(shared, gap.offsets.end)?,
                }
            }
            FollowerOp::Restart(start) if gap.offsets.start < start.0 && start.0 < self.log.log_end() => {
                // The leader has deleted those records on purpose.
                self.log.accept_gaps_below(start.0)?;
            }
            _ => return Ok(None),
        }
        self.publish_completeness(shared);
        Ok(Some(LogWriteOutcome::OffsetMismatch(self.local_log())))
    }

    /// Truncates the log, which then counts as short until it has all committed records again.
    fn copy_again_from(&mut self, shared: &LaneContext, from: Offset) -> Result<(), LogFault> {
        let (committed, committed_epoch) = self.committed_end();
        let earlier = EarlierEnds {
            committed,
            committed_epoch,
            topic: Some(self.handle.id.topic),
            log_start: self.log.log_start(),
            journaled: Offset::ZERO,
        };
        info!(partition = %self.handle.name, from = from.0, "copying the log again, to get its missing records from the leader");
        let truncated = self.truncate(shared, from);
        self.await_records(shared, earlier);
        truncated
    }

    fn give_up_gaps_below(&mut self, shared: &LaneContext, end: Offset) -> Result<(), LogFault> {
        let is_lost = |gap: &&Gap| gap.is_certain && gap.offsets.end <= end;
        for gap in self.log.gaps().iter().filter(is_lost) {
            warn!(partition = %self.handle.name, from = gap.offsets.start.0, to = gap.offsets.end.0,
                "the records that the log lacked at startup are lost; see `millrace loss list`");
            self.report_loss(shared, LossEvidence::ShortLog, gap.offsets.clone());
        }
        self.log.accept_gaps_below(end)
    }
}
