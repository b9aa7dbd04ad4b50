//! A partition that follows: what a fetch brought goes into its log.
//!
//! Must not: decide what is to be done to the log; [`broker_core::fetcher`] has.

use std::sync::atomic::Ordering;

use broker_core::fetch::WakeReason;
use broker_core::fetcher::LogWriteOutcome;
use broker_core::offsets::{HighWatermark, LogEnd};
use bytes::Bytes;
use ids::{LeaderEpoch, Offset};
use partition_log::{AppendError, FollowerAppendInfo, LogFault, SyncAction};
use tracing::{info, warn};

use super::super::follower::{FetchedPart, Work};
use super::super::shared::Shared;
use super::super::told::Waits;
use super::Owned;

impl Owned {
    /// This broker fetched from the leader.
    pub fn fetched(&mut self, shared: &Shared, waits: &mut Waits, part: FetchedPart) {
        if self.replica.check_follower_epoch(part.leader_epoch).is_err() {
            part.nobody_is_here();
            return;
        }
        // An answer without records touches no file, and there are two a second for each idle replica.
        if !part.work.is_empty() {
            self.used(shared);
        }
        let outcome = self
            .follow(shared, waits, part.work, part.leader_epoch)
            .unwrap_or_else(|fault| {
                self.faulted(shared, waits, "following failed", &fault);
                match fault.is_retriable() {
                    true => LogWriteOutcome::DiskFull,
                    false => LogWriteOutcome::Failed,
                }
            });
        // Whoever fetched may have been told to stop meanwhile.
        let _ = part.done.send(outcome);
    }

    fn follow(
        &mut self,
        shared: &Shared,
        waits: &mut Waits,
        work: Work,
        leader_epoch: LeaderEpoch,
    ) -> Result<LogWriteOutcome, LogFault> {
        // The leader takes whatever it is asked for next as a sign that the rest is safe here.
        self.settle_sync(shared)?;
        match work {
            Work::Append {
                from,
                batches,
                watermark,
                log_start,
            } => {
                if self.log.log_end() != from {
                    return Ok(LogWriteOutcome::OffsetMismatch(self.local_log()));
                }
                if !batches.is_empty() {
                    match self.append_fetched(shared, &batches, leader_epoch) {
                        Ok(appended) => {
                            self.hosted.traffic.replicated_in(u64::from(appended.size_bytes));
                            let end = LogEnd(appended.log_end);
                            let effects = self.replica.on_appended(end, shared.now());
                            self.carry_out(shared, waits, effects);
                            self.write_back(shared);
                            self.sync_as_needed(appended.sync, shared)?;
                        }
                        Err(AppendError::Rejected(refusal)) => {
                            warn!(partition = %self.hosted.name, %refusal, "fetched batches do not fit");
                            return Ok(LogWriteOutcome::CorruptRecords);
                        }
                        Err(AppendError::Fault(fault)) => {
                            // An empty log may have begun anew, at an offset before its end.
                            self.replica.on_truncated(LogEnd(self.log.log_end()));
                            return Err(fault);
                        }
                    }
                }
                self.publish_lag(watermark);
                let effects = self.replica.apply_leader_offsets(watermark, log_start);
                self.carry_out(shared, waits, effects);
            }
            Work::Truncate(end) => self.truncate(shared, end)?,
            Work::Restart(start) => {
                self.note_cut(shared, start.0)?;
                let cut = self.log.truncate_fully_and_start_at(start.0);
                self.replica.on_truncated_fully(start);
                self.sync_as_needed(cut?, shared)?;
                info!(partition = %self.hosted.name, log_start = start.0.0, "begun anew at the leader's log start");
                self.publish_watermark(self.watermark());
                self.hosted.waits.wake(WakeReason::RoleChanged);
            }
        }
        Ok(LogWriteOutcome::Done(self.local_log()))
    }

    fn truncate(&mut self, shared: &Shared, end: Offset) -> Result<(), LogFault> {
        self.note_cut(shared, end)?;
        let committed = self.log.bounds().high_watermark.0;
        let cut = self.log.truncate_to(end);
        // However far that came, the replica knows where the log ends.
        let held = self.log.log_end();
        self.replica.on_truncated(LogEnd(held));
        if let Ok(records @ 1..) = u64::try_from(committed - held.0) {
            shared.metrics.committed_cut.inc_by(records);
            warn!(partition = %self.hosted.name, records, from = held.0, "committed records are cut off: an unclean election has given them up");
        }
        let sync = cut?;
        // Whole batches go.
        self.note_cut(shared, held)?;
        self.sync_as_needed(sync, shared)?;
        info!(partition = %self.hosted.name, log_end = held.0, "truncated to the leader's history");
        self.publish_watermark(self.watermark());
        self.hosted.waits.wake(WakeReason::RoleChanged);
        Ok(())
    }

    fn append_fetched(
        &mut self,
        shared: &Shared,
        batches: &Bytes,
        leader_epoch: LeaderEpoch,
    ) -> Result<FollowerAppendInfo, AppendError> {
        self.settle_recovery_point(shared).map_err(AppendError::Fault)?;
        let epoch = leader_epoch;
        self.log.append_as_follower(batches, epoch, shared.wall())
    }

    fn sync_as_needed(&mut self, need: SyncAction, shared: &Shared) -> Result<(), LogFault> {
        match need {
            SyncAction::None => Ok(()),
            SyncAction::Background => {
                self.sync_in_background(shared);
                Ok(())
            }
            SyncAction::BeforeResponse => self.make_durable(shared),
        }
    }

    /// How much of what is committed is still missing here.
    fn publish_lag(&self, leaders: HighWatermark) {
        let missing = leaders.0.0.saturating_sub(self.log.log_end().0);
        let missing = u64::try_from(missing).unwrap_or(0);
        self.hosted.lag.store(missing, Ordering::Relaxed);
    }
}
