//! A follower's writes: applies fetched data to the log.
//!
//! This module must not decide what to do to the log. `broker_core::replica_fetcher` decides that.

use std::sync::atomic::Ordering;

use broker_core::fetch::WakeReason;
use broker_core::log_trust::Distrust;
use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::replica::AppendedFetch;
use broker_core::replica_fetcher::LogWriteOutcome;
use broker_core::truncation_loss::LogBeforeTruncation;
use bytes::Bytes;
use config::keys;
use ids::{LeaderEpoch, Offset};
use local_log::{AppendError, FollowerAppendInfo, LogFault, SyncAction};
use tracing::{info, warn};

use super::LocalPartition;
use crate::fetched_data::{FetchedData, FollowerOp};
use crate::observer::Change;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Applies data fetched from the leader.
    pub fn on_fetched(&mut self, shared: &LaneContext, part: FetchedData) {
        if self.replica.check_follower_epoch(part.leader_epoch).is_err() {
            part.discard();
            return;
        }
        // An empty response touches no file, and each idle replica gets two per second.
        if !part.op.is_empty() {
            self.touch(shared);
        }
        // A fetcher that was restarted does not wait for the reply to its predecessor.
        if self.awaits_sync() {
            self.settle_unsynced(shared);
        }
        let applied = self.apply_follower_op(shared, part.op, part.leader_epoch);
        self.resolve_short_log(shared);
        let outcome = match applied {
            Ok(LogWriteOutcome::Done(_) | LogWriteOutcome::OffsetMismatch(_)) if self.log.is_flush_due() => {
                return self.reply_after_sync(part.done);
            }
            Ok(outcome) => outcome,
            Err(fault) => {
                self.handle_fault(shared, "a follower write failed", &fault);
                if fault.is_retriable() {
                    LogWriteOutcome::DiskFull
                } else if fault.is_damage() && self.handle.log.is_damaged() {
                    LogWriteOutcome::Repairing
                } else {
                    LogWriteOutcome::Failed
                }
            }
        };
        // The fetcher may have stopped meanwhile.
        let _ = part.done.send(outcome);
    }

    fn apply_follower_op(
        &mut self,
        shared: &LaneContext,
        op: FollowerOp,
        leader_epoch: LeaderEpoch,
    ) -> Result<LogWriteOutcome, LogFault> {
        // The leader treats the next fetch offset as confirmation that earlier records are safe here.
        self.ensure_synced(shared)?;
        if let Some(outcome) = self.on_fetched_at_gap(shared, &op)? {
            return Ok(outcome);
        }
        if self.awaits_repair(shared, &op) {
            return Ok(LogWriteOutcome::Repairing);
        }
        match op {
            FollowerOp::Append {
                from,
                batches,
                high_watermark,
                last_stable,
                log_start,
            } => {
                if self.log.log_end() != from {
                    return Ok(LogWriteOutcome::OffsetMismatch(self.local_log()));
                }
                if !batches.is_empty() {
                    match self.append_fetched(shared, &batches, leader_epoch) {
                        Ok(appended) => {
                            self.handle.traffic.replicated_in(u64::from(appended.size_bytes));
                            let end = LogEnd(appended.log_end);
                            let effects = self.replica.on_appended(end, shared.now());
                            self.apply_effects(shared, effects);
                            self.write_back(shared);
                            if appended.sync == SyncAction::Background {
                                self.sync_in_background(shared);
                            }
                        }
                        Err(AppendError::Rejected(refusal)) => {
                            warn!(partition = %self.handle.name, %refusal, "cannot append the batches fetched from the leader");
                            return Ok(LogWriteOutcome::CorruptRecords);
                        }
                        Err(AppendError::Fault(fault)) => {
                            // An empty log may have restarted at an offset below its previous end.
                            self.replica.on_truncated(LogEnd(self.log.log_end()));
                            return Err(fault);
                        }
                    }
                }
                self.end_at_startup = None;
                let fetch = AppendedFetch {
                    fetch_offset: from,
                    leader_log_start: log_start,
                    leader_last_stable: last_stable,
                    leader_high_watermark: high_watermark,
                    oldest_open_transaction: self.log.oldest_open_transaction(),
                };
                if self.replica.must_copy_log_again(&fetch) {
                    warn!(partition = %self.handle.name, "compaction removed a transaction marker before this replica copied it; copying the log again");
                    self.restart(shared, log_start)?;
                }
                self.apply_leader_offsets(shared, &fetch);
            }
            FollowerOp::Truncate(end) => self.truncate_diverging(shared, end)?,
            FollowerOp::Restart(start) => self.restart(shared, start)?,
            FollowerOp::RestartFromRemote(point) => return self.restart_from_remote(shared, &point),
        }
        Ok(LogWriteOutcome::Done(self.local_log()))
    }

    fn apply_leader_offsets(&mut self, shared: &LaneContext, fetch: &AppendedFetch) {
        let high_watermark = fetch.leader_high_watermark;
        self.publish_lag(high_watermark);
        let committed_before = self.high_watermark();
        let effects = self
            .replica
            .apply_leader_offsets(high_watermark, fetch.leader_log_start);
        self.apply_effects(shared, effects);
        // Records that were committed before this replica copied them do not depend on it.
        if committed_before.0 < fetch.fetch_offset && committed_before < high_watermark {
            self.checkpoint_commit_of_earlier_epoch(shared);
        }
    }

    /// Empties the log. The leader has reported that all of it is below the log start offset, or still has the records and
    /// sends them again.
    fn restart(&mut self, shared: &LaneContext, start: LogStart) -> Result<(), LogFault> {
        self.assert_may_truncate();
        self.checkpoint_truncation(shared, start.0)?;
        shared.dirs.distrust(&self.handle.name, Distrust::Incomplete);
        let truncated = self.log.truncate_fully_and_start_at(start.0);
        // A failure may come before or after the log is emptied.
        if self.log.log_end() == start.0 {
            self.replica.on_truncated_fully(start);
        }
        self.observe(shared, Change::Truncated);
        self.publish_damage(shared);
        self.sync_as_needed(truncated?, shared)?;
        info!(partition = %self.handle.name, log_start = start.0.0, "truncated the whole log and restarted it at the leader's log start offset");
        self.publish_high_watermark(self.high_watermark());
        self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
        Ok(())
    }

    /// Removes the records that the leader of the current epoch has reported as diverging. After a clean election, they
    /// were never committed. Otherwise they are copied first.
    fn truncate_diverging(&mut self, shared: &LaneContext, end: Offset) -> Result<(), LogFault> {
        let before = self.before_truncation(shared);
        let truncated = self.truncate(shared, end);
        self.report_truncation(shared, &before, self.log.log_end());
        truncated
    }

    /// Its followers would not notice that a leader has truncated its log, and would keep other records at those offsets.
    pub(super) fn assert_may_truncate(&self) {
        assert!(!self.handle.is_leader(), "a leader must not truncate its log");
    }

    pub(super) fn truncate(&mut self, shared: &LaneContext, end: Offset) -> Result<(), LogFault> {
        self.assert_may_truncate();
        self.checkpoint_truncation(shared, end)?;
        let is_kept = self.keep_committed(shared, end);
        self.observe(shared, Change::Truncating { from: end, is_kept });
        let truncated = self.log.truncate_to(end);
        // Update the replica's log end offset even if the truncation failed partway.
        let new_end = self.log.log_end();
        self.replica.on_truncated(LogEnd(new_end));
        self.observe(shared, Change::Truncated);
        let sync = truncated?;
        // Truncation removes whole batches, so the new end may be below `end`.
        self.checkpoint_truncation(shared, new_end)?;
        self.sync_as_needed(sync, shared)?;
        info!(partition = %self.handle.name, log_end = new_end.0, "truncated the log to match the leader");
        self.publish_high_watermark(self.high_watermark());
        self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
        Ok(())
    }

    /// Copies the records from `from` on to a file, if truncating them may lose committed ones. A failure is only logged,
    /// because the replica cannot follow its leader without the truncation. Returns true if it tried.
    pub(super) fn keep_committed(&mut self, shared: &LaneContext, from: Offset) -> bool {
        let last_unclean_epoch = self.replica.assignment().possibly_unclean_epoch();
        let max_bytes = u64::try_from(shared.config().get(keys::LOG_TRUNCATED_RETENTION_BYTES)).unwrap_or(0);
        if max_bytes == 0
            || !self
                .before_truncation(shared)
                .may_lose_committed(from, last_unclean_epoch)
        {
            return false;
        }
        let partition = &self.handle.name;
        match self.log.keep_tail(from, max_bytes, shared.wall()) {
            Ok(Some(kept)) => {
                warn!(%partition, file = %kept.file.path.display(), size_bytes = kept.file.size_bytes, omitted_bytes = kept.omitted_bytes,
                    "kept a copy of the records to truncate, which may have been committed; `millrace log dump` prints it");
            }
            Ok(None) => {
                warn!(%partition, from = from.0, "the records to truncate do not fit on the disk or into log.truncated.retention.bytes")
            }
            Err(fault) => warn!(%partition, %fault, "cannot keep a copy of the records to truncate"),
        }
        true
    }

    pub(super) fn before_truncation(&self, shared: &LaneContext) -> LogBeforeTruncation {
        let bounds = self.log.bounds();
        LogBeforeTruncation {
            high_watermark: bounds.high_watermark,
            log_end: bounds.log_end,
            last_epoch: self
                .handle
                .log
                .epochs()
                .last_written(bounds.log_end)
                .map(|entry| entry.epoch),
            end_at_startup: self.end_at_startup,
            has_crashed: !shared.dirs.was_clean(self.dir),
        }
    }

    fn append_fetched(
        &mut self,
        shared: &LaneContext,
        batches: &Bytes,
        leader_epoch: LeaderEpoch,
    ) -> Result<FollowerAppendInfo, AppendError> {
        self.prepare_append(shared, batches).map_err(AppendError::Fault)?;
        self.log.append_fetched(batches, leader_epoch, shared.wall())
    }

    pub(super) fn sync_as_needed(&mut self, need: SyncAction, shared: &LaneContext) -> Result<(), LogFault> {
        match need {
            SyncAction::None => Ok(()),
            SyncAction::Background => {
                self.sync_in_background(shared);
                Ok(())
            }
            SyncAction::BeforeResponse => self.make_durable(shared),
        }
    }

    /// Publishes the number of committed records that this follower lacks.
    fn publish_lag(&self, leader_hwm: HighWatermark) {
        let missing = leader_hwm.0.0.saturating_sub(self.log.log_end().0);
        let missing = u64::try_from(missing).unwrap_or(0);
        self.handle.lag.store(missing, Ordering::Relaxed);
    }
}
