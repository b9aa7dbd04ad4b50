//! Tells the controller of the committed records that this replica knows to be lost.
//!
//! This module must not decide what is lost. `broker_core::short_log` and `broker_core::truncation_loss` decide that.

use std::ops::Range;

use broker_core::log_trust::Distrust;
use broker_core::short_log::{EarlierEnds, MissingRecords, ShortLog};
use broker_core::truncation_loss::{LogBeforeTruncation, TruncationLoss};
use ids::{LeaderEpoch, Offset};
use metadata::loss::{LossEvidence, LossReport};
use tracing::{info, warn};

use super::LocalPartition;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Compares a log that has just been opened with what an earlier process had. The log of a diskless partition is only
    /// a cache.
    pub(super) fn notice_short_log(&mut self, shared: &LaneContext) {
        let earlier = shared
            .dirs
            .take_earlier_ends(&self.handle.name, self.handle.id.topic);
        if self.replica.assignment().is_diskless() {
            return;
        }
        let log_end = self.log.log_end();
        let partition = &self.handle.name;
        if log_end < earlier.committed {
            warn!(%partition, log_end = log_end.0, high_watermark = earlier.committed.0,
                "the log ends below its checkpointed high watermark; the records between are lost unless another replica has them");
        }
        if log_end < earlier.journaled {
            warn!(%partition, log_end = log_end.0, journal_end = earlier.journaled.0,
                "the log ends below its journal, so one of them is damaged; the records between are lost unless another replica has them");
        }
        self.await_records(shared, earlier);
    }

    /// Remembers the records that the log lacks at its end, if it lacks any.
    pub(super) fn await_records(&mut self, shared: &LaneContext, earlier: EarlierEnds) {
        let log_end = self.log.log_end();
        let leader_epoch = self.replica.assignment().state.leader_epoch;
        let Some(short_log) = ShortLog::new(earlier, log_end, leader_epoch) else {
            return;
        };
        if log_end < earlier.committed {
            *self.handle.missing_end.lock() = Some((earlier.committed, earlier.committed_epoch));
        }
        shared.dirs.distrust(&self.handle.name, Distrust::Incomplete);
        self.short_log = Some(Box::new(short_log));
    }

    /// Returns the end of the committed records, also of those that the log lacks, and the leader epoch of the last one.
    pub(super) fn committed_end(&self) -> (Offset, Option<LeaderEpoch>) {
        let missing_end = *self.handle.missing_end.lock();
        missing_end.unwrap_or_else(|| {
            let high_watermark = self.log.bounds().high_watermark;
            let last_committed = self.handle.log.epochs().last_written(high_watermark);
            (high_watermark, last_committed.map(|entry| entry.epoch))
        })
    }

    /// Ends the wait for the records that the log lacked at startup. Call it after the log or the assignment has changed.
    pub(super) fn resolve_short_log(&mut self, shared: &LaneContext) {
        let Some(short_log) = self.short_log.as_deref() else {
            return;
        };
        // A leader that restarts its log from the remote one may find the records there.
        if self.deferred_leadership.is_some() {
            return;
        }
        let assignment = self.replica.assignment();
        let is_follower = assignment
            .state
            .leader
            .is_some_and(|leader| leader != assignment.me);
        let short_log = short_log.under_leader(is_follower, assignment.possibly_unclean_epoch());
        let log_end = self.log.log_end();
        let epochs = self.handle.log.epochs();
        let next_epoch = epochs
            .entries()
            .iter()
            .find(|entry| short_log.last_epoch < entry.epoch);
        let end_in_isr = assignment.state.isr.contains(&assignment.me).then_some(log_end);
        match short_log.missing_records(log_end, next_epoch.map(|entry| entry.start), end_in_isr) {
            MissingRecords::Undecided => return,
            MissingRecords::Deleted => {}
            MissingRecords::Copied => {
                info!(partition = %self.handle.name, "the log no longer lacks committed records");
            }
            MissingRecords::Lost(offsets) => {
                warn!(partition = %self.handle.name, from = offsets.start.0, to = offsets.end.0,
                    "the records that the log lacked at startup are lost; see `millrace loss list`");
                self.report_loss(shared, LossEvidence::ShortLog, offsets);
            }
        }
        self.short_log = None;
        *self.handle.missing_end.lock() = None;
        self.publish_completeness(shared);
    }

    /// Counts and reports the committed records that a truncation to `new_end` has removed.
    pub(super) fn report_truncation(
        &self,
        shared: &LaneContext,
        before: &LogBeforeTruncation,
        new_end: Offset,
    ) {
        let partition = &self.handle.name;
        let from = new_end.0;
        match before.loss(new_end, self.replica.assignment().state.last_unclean_epoch) {
            Some(TruncationLoss::Exactly(records)) => {
                shared.metrics.committed_truncated.inc_by(records);
                warn!(%partition, records, from, "truncated committed records that were lost in an unclean leader election");
            }
            Some(TruncationLoss::AtMost(records)) => {
                shared.metrics.committed_truncated.inc_by(records);
                warn!(%partition, records, from, "truncated committed records that were lost in an unclean leader election; this broker \
                     crashed, so the count may include records that were never committed");
            }
            None => {}
        }
        if let Some(offsets) = before.lost_offsets(new_end) {
            self.report_loss(shared, LossEvidence::Truncation, offsets);
        }
    }

    pub(super) fn report_loss(&self, shared: &LaneContext, evidence: LossEvidence, offsets: Range<Offset>) {
        let offsets = offsets.start.0..offsets.end.0;
        let report = LossReport { evidence, offsets };
        shared.partitions.reports.add_loss(self.handle.id, report);
    }
}
