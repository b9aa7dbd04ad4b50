//! Deletion from the start of a log: DeleteRecords and retention. Also the expiry of idle producers.

use broker_core::fetch::WakeReason;
use broker_core::offsets::LogStart;
use config::keys;
use local_log::{CleanupPolicy, LogFault};
use tokio::sync::oneshot;
use tracing::info;

use super::LocalPartition;
use crate::event::{DelayedDeleteRecords, DeletionFailure};
use crate::outbox::PendingDeletion;
use crate::shared::LaneContext;
use crate::stalled_work::Work;
use crate::waiter::Waiter;

const HOUR_MS: i64 = 60 * 60 * 1000;

impl LocalPartition {
    /// Advances the log start offset to `before` (−1 means the high watermark) and starts waiting for the replicas
    /// (L-27).
    ///
    /// # Errors
    /// [`DeletionFailure`].
    pub fn delete_records(
        &mut self,
        shared: &LaneContext,
        before: i64,
    ) -> Result<DelayedDeleteRecords, DeletionFailure> {
        let start = self
            .replica
            .validate_delete_records(before)
            .map_err(DeletionFailure::Refused)?;
        if self.log.config().cleanup == CleanupPolicy::Compact || self.replica.check_writable().is_err() {
            return Err(DeletionFailure::PolicyViolation);
        }
        if let Err(error) = self.log.increment_log_start(start.0) {
            self.on_log_start_error(shared, &error);
            return Err(DeletionFailure::Fault);
        }
        info!(partition = %self.handle.name, log_start = start.0.0, "records deleted");
        self.on_log_start_moved(shared, start);
        let waiter = shared.new_waiter_id();
        let (sender, outcome) = oneshot::channel();
        self.waiters.insert(waiter, Waiter::DeleteRecords(sender));
        let effects = self.replica.await_low_watermark(waiter, start);
        self.apply_effects(shared, effects);
        if shared.dirs.is_any_full() {
            // On a full disk, the purpose of the deletion is to free space now.
            self.apply_retention(shared);
        }
        Ok(DelayedDeleteRecords { waiter, outcome })
    }

    pub(super) fn on_log_start_moved(&mut self, shared: &LaneContext, start: LogStart) {
        let effects = self.replica.on_log_start_moved(start);
        self.apply_effects(shared, effects);
        self.handle.delayed_fetches.wake(WakeReason::StateChanged);
        if self.replica.assignment().is_diskless() {
            // The leader's task commits the new offset.
            self.handle.remote.changed.notify_waiters();
        }
    }

    /// Returns the low watermark across the live replicas.
    pub fn low_watermark(&self) -> Option<LogStart> {
        self.replica.low_watermark()
    }

    /// Removes the state of idle producers.
    pub fn expire_producers(&mut self, shared: &LaneContext) {
        self.handle
            .unknown_producers
            .lock()
            .expire(shared.now(), |id| self.log.has_producer(id));
        self.log.expire_producers(shared.wall());
        self.reused_sequences.expire(|id| self.log.has_producer(id));
    }

    /// Deletes segments past their retention.
    pub fn apply_retention(&mut self, shared: &LaneContext) {
        if self.is_offline() {
            return;
        }
        let retention = shared.config().millis(keys::LOG_TRUNCATED_RETENTION_MS);
        if let Err(fault) = self.log.delete_expired_truncated(retention, shared.wall()) {
            self.handle_fault(shared, "cannot delete old copies of truncated records", &fault);
            if self.is_offline() {
                return;
            }
        }
        let start = self.log.log_start();
        let deleted = self.log.delete_old_segments(shared.wall());
        self.give_up_gaps_without_copy(shared);
        self.publish_completeness(shared);
        if start < self.log.log_start() {
            self.on_log_start_moved(shared, LogStart(self.log.log_start()));
        }
        match self.retention_obstacle(shared, deleted.as_ref().err()) {
            Some((cause, next_step)) => {
                self.handle
                    .stalled
                    .record(Work::Retention, cause, next_step, shared.now())
            }
            None => self.handle.stalled.clear(Work::Retention),
        }
        match deleted {
            Ok(deleted) if deleted.is_empty() => {}
            Ok(deleted) => {
                info!(partition = %self.handle.name, segments = deleted.len(), log_start = self.log.log_start().0,
                    "deleting old segments");
                let paths = deleted.into_iter().flat_map(|segment| segment.paths).collect();
                shared
                    .outbox
                    .remove_later(self.log.config().file_delete_delay, PendingDeletion::Files(paths));
            }
            Err(fault) => self.handle_fault(shared, "cannot delete old segments", &fault),
        }
    }

    /// Returns why expired segments stay, and the next step. A full or failed disk and a damaged segment have their own reports.
    fn retention_obstacle(&self, shared: &LaneContext, fault: Option<&LogFault>) -> Option<(String, String)> {
        let name = &self.handle.name;
        let delete_records = format!(
            "millrace topic delete-records {} --partition {} --before",
            name.topic, name.partition
        );
        match fault {
            Some(LogFault::DiskFull { .. } | LogFault::Io { .. } | LogFault::Corrupt { .. }) => None,
            Some(fault @ LogFault::Exhausted { .. }) => Some((
                fault.to_string(),
                "raise the broker's limit of open files or memory".to_owned(),
            )),
            None if !self.handle.is_leader() => None,
            None => {
                let (end, timestamp) = self.log.retention_blocker(shared.wall()).ok()??;
                let hours = (timestamp.0 - shared.wall().0) / HOUR_MS;
                Some((
                    format!(
                        "its oldest segment has a timestamp {hours} h in the future, and keeps the expired segments after it"
                    ),
                    format!(
                        "if the records before offset {0} are no longer needed, run `{delete_records} {0}`",
                        end.0
                    ),
                ))
            }
        }
    }
}
