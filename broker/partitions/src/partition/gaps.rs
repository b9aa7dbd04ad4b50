//! A log that lacks records below its end: copies them from the leader, or reports them as lost.
//!
//! This module must not decide which. `broker_core::log_gap` and `Log::first_irreplaceable_offset` decide that.

use std::ops::Range;

use broker_core::copy_search::Source;
use broker_core::fetch::WakeReason;
use broker_core::log_gap::{GapAction, GapResponse, end_of_other_copies};
use broker_core::log_trust::Distrust;
use broker_core::replica_fetcher::LogWriteOutcome;
use broker_core::short_log::EarlierEnds;
use ids::Offset;
use local_log::LogFault;
use metadata::loss::LossEvidence;
use tracing::{info, warn};
use wire::batch::BatchHeader;

use super::LocalPartition;
use crate::fetched_data::FollowerOp;
use crate::repairs::Obstacle;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Reports the gaps of a log that has just been opened.
    pub(super) fn notice_gaps(&self, shared: &LaneContext) {
        for gap in self.log.gaps() {
            let partition = &self.handle.name;
            if gap.is_certain {
                warn!(%partition, from = gap.offsets.start.0, to = gap.offsets.end.0,
                    "a segment is missing or damaged; the records at these offsets are lost unless another replica has them");
            } else {
                warn!(%partition, from = gap.offsets.start.0, to = gap.offsets.end.0,
                    "the log has a gap that may be damage; these offsets are compared with the other replicas");
            }
            shared.dirs.distrust(&self.handle.name, Distrust::Incomplete);
        }
    }

    /// Gives up the gaps of a leader whose records no follower has.
    pub(super) fn give_up_gaps_without_copy(&mut self, shared: &LaneContext) {
        if self.log.gaps().is_empty() {
            return;
        }
        let Some(followers_end) = end_of_other_copies(&self.replica) else {
            return;
        };
        let Some(lost_from) = self.log.first_irreplaceable_offset(followers_end) else {
            return;
        };
        let lost_from = lost_from.max(self.end_of_possible_copies(shared));
        if self.log.gaps().iter().all(|gap| gap.offsets.end <= lost_from) {
            return;
        }
        self.report_gaps(shared, lost_from..self.log.log_end());
        if let Err(fault) = self.log.accept_gaps_from(lost_from) {
            self.handle_fault(shared, "cannot write the segment checkpoint", &fault);
        }
        self.publish_completeness(shared);
        self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
    }

    /// Returns the offset from which the repair has found no copy of any gap. A follower fetches at its own first gap, and
    /// may have later records all the same.
    fn end_of_possible_copies(&self, shared: &LaneContext) -> Offset {
        let assignment = self.replica.assignment();
        if assignment.state.replicas.len() == 1 {
            return Offset::ZERO;
        }
        let is_down =
            |source: &Source| matches!(source, Source::Replica(broker) if !assignment.is_running(*broker));
        let repair = shared.partitions.repairs.get(self.handle.id);
        let obstacles = repair.map_or_default(|repair| repair.state.lock().latest_obstacles.clone());
        let mut not_found = Vec::new();
        for obstacle in obstacles {
            if let Obstacle::NoCopy { offsets, unavailable } = obstacle
                && unavailable.iter().all(is_down)
            {
                not_found.extend(offsets);
            }
        }
        for gap in self.log.gaps().iter().rev().filter(|gap| gap.is_certain) {
            let last = Offset(gap.offsets.end.0 - 1);
            match not_found.iter().find(|range| range.contains(&last)) {
                Some(range) if range.start <= gap.offsets.start => {}
                Some(range) => return range.start,
                None => return gap.offsets.end,
            }
        }
        Offset::ZERO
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
        let is_compacted = self.log.config().cleanup.compacts();
        let lost_compacted_records = gap.is_certain && is_compacted;
        let (action, from) = match op {
            FollowerOp::Append { from, .. } if *from != gap.offsets.start => (GapAction::Wait, *from),
            FollowerOp::Append {
                from,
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
                    lost_compacted_records,
                    unconfirmed_end: (is_compacted && !gap.is_certain).then(|| self.log.log_end()),
                };
                (response.action(), *from)
            }
            // The leader may only lack that old epoch, because it has copied a compacted log.
            FollowerOp::Truncate(end) if lost_compacted_records => (GapAction::CopyAll, *end),
            FollowerOp::Truncate(end) => (GapAction::CopyFromGap, *end),
            FollowerOp::Restart(start) if gap.offsets.start < start.0 && start.0 < self.log.log_end() => {
                // The leader has deleted those records on purpose.
                self.log.accept_gaps_below(start.0)?;
                (GapAction::Wait, start.0)
            }
            _ if self.may_be_elected() => return Ok(Some(LogWriteOutcome::CorruptRecords)),
            _ => return Ok(None),
        };
        // A repair fills the gap without giving up the later records.
        let is_left_to_fetcher = || {
            let repair = shared.partitions.repairs.get(self.handle.id);
            repair.is_some_and(|repair| repair.state.lock().is_left_to_fetcher)
        };
        match action {
            GapAction::Wait => {}
            GapAction::Accept => {
                self.report_gaps(shared, gap.offsets.clone());
                self.log.accept_gaps_below(gap.offsets.end)?;
            }
            _ if gap.is_certain && !is_left_to_fetcher() => return Ok(Some(LogWriteOutcome::Repairing)),
            _ if self.may_be_elected() => return Ok(Some(LogWriteOutcome::CorruptRecords)),
            GapAction::CopyFromGap => self.copy_again_from(shared, from)?,
            GapAction::CopyAll => self.copy_again_from(shared, from.min(self.log.log_start()))?,
        }
        self.publish_completeness(shared);
        Ok(Some(LogWriteOutcome::OffsetMismatch(self.local_log())))
    }

    /// Such a log must keep its records. The next heartbeat ends that.
    fn may_be_elected(&self) -> bool {
        let assignment = self.replica.assignment();
        assignment.state.is_in_isr_or_elr(assignment.me)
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

    /// Reports the parts of the gaps that lie within `lost`.
    fn report_gaps(&self, shared: &LaneContext, lost: Range<Offset>) {
        for gap in self.log.gaps() {
            let offsets = gap.offsets.start.max(lost.start)..gap.offsets.end.min(lost.end);
            if gap.is_certain && !offsets.is_empty() {
                warn!(partition = %self.handle.name, from = offsets.start.0, to = offsets.end.0,
                    "the records that the log lacked at startup are lost; see `millrace loss list`");
                self.report_loss(shared, LossEvidence::ShortLog, offsets);
            }
        }
    }
}
