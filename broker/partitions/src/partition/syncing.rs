//! Syncing a log: what is durable, when the rest will be, and what the checkpoints may claim.
//!
//! This module must not send responses.

use std::time::Duration;

use ids::Moment;
use local_log::{CommittedEpoch, LogFault, OpenReport, SyncJob, SyncReceipt};
use metadata::internal_topics::INTERNAL_TOPICS;
use wire::batch::BatchHeader;

use super::LocalPartition;
use crate::dirs::CheckpointOffsets;
use crate::mutants::{self, Mutant};
use crate::observer::Change;
use crate::shared::LaneContext;
use crate::sync::{self, SyncRequest};

/// A log is synced at startup if recovery scanned at least this many bytes.
const RECOVERY_SYNC_MIN_BYTES: u64 = 1 << 20;
/// A follower may fetch the markers of many transactions at once.
const MARKER_BYTES_MAX: usize = 64 << 10;
/// The backoff before retrying a sync that ran out of a resource.
const SYNC_RETRY_BACKOFF: Duration = Duration::from_millis(400);
/// The interval at which the recovery point follows the syncs for `flush.messages`, which do not move it.
const RECOVERY_POINT_LAG_MAX: Duration = Duration::from_secs(60);

fn next_retry_at(shared: &LaneContext) -> Moment {
    if mutants::is_selected(Mutant::FailedSyncNotRetried) {
        return shared.now().after(Duration::from_secs(3600));
    }
    shared.now().after(SYNC_RETRY_BACKOFF)
}

impl LocalPartition {
    /// Syncs the log and waits for the result.
    ///
    /// # Errors
    /// The sync failed and remains pending; see [`LocalPartition::ensure_synced`].
    pub(super) fn make_durable(&mut self, shared: &LaneContext) -> Result<(), LogFault> {
        let result = self.sync(shared);
        self.needs_sync = result.is_err();
        self.retry_sync_at = result.is_err().then(|| next_retry_at(shared));
        if result.is_ok() {
            self.not_synced_since = None;
            self.report_failed_appends(shared);
            self.advance_awaited_sync(shared);
        }
        result
    }

    fn sync(&mut self, shared: &LaneContext) -> Result<(), LogFault> {
        if self.log.needs_rewrite() {
            return self.log.rewrite_unsynced();
        }
        let Some(job) = self.log.sync_job()? else {
            return Ok(());
        };
        self.log
            .finish_sync(sync::run_sync(&job, &*shared.clock, &shared.metrics)?);
        Ok(())
    }

    /// Completes any pending sync. Call it before writing, or before a fetch acknowledges data to the leader.
    pub(super) fn ensure_synced(&mut self, shared: &LaneContext) -> Result<(), LogFault> {
        if !self.needs_sync {
            return Ok(());
        }
        if self.retry_sync_at.is_some_and(|retry_at| shared.now() < retry_at) {
            return Err(self.pending_sync_fault());
        }
        self.make_durable(shared)
    }

    pub(super) fn pending_sync_fault(&self) -> LogFault {
        LogFault::Exhausted {
            operation: "write to",
            path: self.log.dir().to_owned(),
            source: std::io::Error::new(
                std::io::ErrorKind::WouldBlock,
                "earlier writes are not synced to disk yet",
            ),
        }
    }

    /// Handles a failed sync. It is retried if a resource ran out. After any other failure the data on disk is unknown,
    /// so the replica goes offline.
    pub(super) fn on_sync_failed(&mut self, shared: &LaneContext, fault: &LogFault) {
        self.observe(shared, Change::SyncFailed);
        let since = *self.not_synced_since.get_or_insert(shared.now());
        let broken = shared
            .dirs
            .backing_store_fault(self.dir, fault, shared.now().since(since));
        let fault = broken.as_ref().unwrap_or(fault);
        self.report_fault(shared, "a sync failed", fault);
        if !fault.is_retriable() {
            self.go_offline(shared);
        }
    }

    pub(super) fn maybe_retry_sync(&mut self, shared: &LaneContext, now: Moment) {
        if self.retry_sync_at.is_none_or(|retry_at| now < retry_at) {
            return;
        }
        if self.needs_sync {
            self.sync_and_respond(shared)
        } else {
            // The log needs no rewrite, so the failure is not one that its backing store keeps causing.
            self.not_synced_since = None;
            self.retry_sync_at = None;
            self.sync_in_background(shared);
            self.advance_awaited_sync(shared);
        }
    }

    /// Syncs an idle log while its files are still open.
    pub(super) fn sync_idle(&mut self, shared: &LaneContext) {
        let end = self.log.log_end();
        if self.idle_synced_to != end && self.log.recovery_point() < end && shared.outbox.syncs.has_capacity()
        {
            self.idle_synced_to = end;
            self.submit_sync(shared);
        }
    }

    /// Syncs and checkpoints a log whose recovery was expensive, so that the work is not lost if the process is killed
    /// before it serves. Cheap recoveries are simply repeated.
    pub(super) fn checkpoint_recovery(&mut self, shared: &LaneContext, report: &OpenReport) {
        if report.scanned_bytes < RECOVERY_SYNC_MIN_BYTES {
            return;
        }
        if let Err(fault) = self.make_durable(shared) {
            return self.on_sync_failed(shared, &fault);
        }
        let point = self.log.recovery_point_to_checkpoint();
        self.checkpointed_point = self.checkpointed_point.max(point);
        if let Err(fault) = shared
            .dirs
            .record_recovered(&self.handle.name, self.dir, point, shared.wall())
        {
            self.report_fault(shared, "cannot write the recovery point", &fault);
        }
    }

    /// Enforces `flush.ms`, the longest time that data stays unsynced, and [`RECOVERY_POINT_LAG_MAX`].
    pub(super) fn sync_when_due(&mut self, shared: &LaneContext, now: Moment) {
        let Some(interval) = self.sync_interval() else {
            return;
        };
        let is_optional = self.log.config().flush_interval != Some(interval);
        if self.log.recovery_point() == self.log.log_end() {
            self.synced_at = now;
        } else if now.since(self.synced_at) >= interval
            && (!is_optional || shared.outbox.syncs.has_capacity())
        {
            self.synced_at = now;
            self.sync_in_background(shared);
        }
    }

    /// Returns the interval of the background syncs, if the log has any.
    pub(super) fn sync_interval(&self) -> Option<Duration> {
        let lag_max = (self.log.recovery_point() < self.log.synced_end()).then_some(RECOVERY_POINT_LAG_MAX);
        self.log.config().flush_interval.into_iter().chain(lag_max).min()
    }

    /// Submits the next full chunk for writeback after an append. It waits unless a sync comes soon anyway, because of the
    /// topic's config or at the end of a reassignment.
    pub(super) fn write_back(&mut self, shared: &LaneContext) {
        let assignment = self.replica.assignment();
        // Replicas may share a disk.
        let stagger = self.handle.id.index.0.wrapping_add(assignment.me.0 << 8);
        let Some(chunk) = self.log.next_writeback(stagger.cast_unsigned()) else {
            return;
        };
        let config = self.log.config();
        let is_being_added = assignment.state.adding_replicas.contains(&assignment.me);
        if config.flush_messages == u64::MAX && config.flush_interval.is_none() && !is_being_added {
            shared
                .outbox
                .syncs
                .write_back_later(self.dir, chunk, shared.now());
        } else {
            shared.outbox.syncs.write_back(self.dir, chunk);
        }
    }

    pub(super) fn sync_in_background(&mut self, shared: &LaneContext) {
        if self.submit_sync(shared) {
            // The sync reopened the files.
            self.touch(shared);
        }
    }

    /// Submits unsynced data to a sync thread. Returns true if there was any.
    fn submit_sync(&mut self, shared: &LaneContext) -> bool {
        match self.log.sync_job() {
            Ok(Some(job)) => {
                shared.outbox.syncs.sync(self.dir, self.sync_request(job));
                true
            }
            Ok(None) => false,
            Err(fault) => {
                self.report_fault(shared, "cannot start a sync", &fault);
                self.schedule_retry(shared);
                false
            }
        }
    }

    pub(super) fn sync_request(&self, job: SyncJob) -> SyncRequest {
        SyncRequest {
            partition: self.handle.id,
            job,
            lane: self.handle.lane.clone(),
        }
    }

    /// Keeps a retry that is already scheduled. `flush.ms` or the cleaner would otherwise postpone it forever.
    pub(super) fn schedule_retry(&mut self, shared: &LaneContext) {
        self.retry_sync_at.get_or_insert_with(|| next_retry_at(shared));
        self.needs_sync |= self.log.needs_rewrite();
    }

    /// Handles the result of a background sync.
    pub fn on_synced(&mut self, shared: &LaneContext, done: Result<SyncReceipt, LogFault>) {
        match done {
            Ok(synced) => {
                self.log.finish_sync(synced);
                self.advance_awaited_sync(shared);
            }
            Err(fault) => {
                self.schedule_retry(shared);
                self.on_sync_failed(shared, &fault);
            }
        }
    }

    /// Call it after a commit. Requests a checkpoint if the log has no record of this leader epoch or the one before.
    /// Another replica may have uncommitted records of an epoch in between. In an election after a rollback, only this high
    /// watermark shows that they have been replaced.
    pub(super) fn checkpoint_commit_of_earlier_epoch(&self, shared: &LaneContext) {
        let leader_epoch = self.replica.assignment().state.leader_epoch;
        let last_written = self.log.last_written_epoch();
        if last_written.is_some_and(|last| leader_epoch.0 - last.0 > 1) {
            shared.dirs.request_high_watermarks();
        }
    }

    /// Lowers the checkpoints before a truncation to `to`, because later appends there are not durable. Writes nothing
    /// if they are already low enough. On an error, the log must not be truncated.
    pub(super) fn checkpoint_truncation(
        &mut self,
        shared: &LaneContext,
        to: ids::Offset,
    ) -> Result<(), LogFault> {
        self.ensure_directory(shared)?;
        // If a recreated topic now owns the name, the checkpoint entries belong to it.
        if !shared.dirs.owns_name(&self.handle.name, self.handle.id.topic) {
            return Ok(());
        }
        let point = self.log.recovery_point().min(to);
        if to < self.log.log_start() {
            shared.dirs.forget_offsets(&self.handle.name, self.dir)?;
        } else if point < self.checkpointed_point {
            shared
                .dirs
                .lower_recovery_point(&self.handle.name, self.dir, point)?;
        }
        self.checkpointed_point = self.checkpointed_point.min(point);
        Ok(())
    }

    /// Does what must precede an append. That includes lowering a stale checkpointed recovery point: the log was found
    /// shorter at startup, and the disk was too full to record that.
    pub(super) fn prepare_append(&mut self, shared: &LaneContext, batches: &[u8]) -> Result<(), LogFault> {
        let is_marker =
            |header: BatchHeader| header.attributes.is_control() && batches.len() <= MARKER_BYTES_MAX;
        if INTERNAL_TOPICS.contains(&self.handle.name.topic.as_str())
            || BatchHeader::parse(batches).is_ok_and(is_marker)
        {
            shared.dirs.admit_coordinator_records(self.dir, batches.len())?;
        } else {
            shared.dirs.admit_records(self.dir, batches.len())?;
        }
        self.ensure_directory(shared)?;
        self.ensure_synced(shared)?;
        let point = self.log.recovery_point();
        if point < self.checkpointed_point {
            self.checkpoint_truncation(shared, point)?;
        }
        assert!(
            !self.needs_sync,
            "a truncation or a failed sync must be made durable before the next append"
        );
        Ok(())
    }

    /// Returns the offsets to checkpoint, or `None` if another topic now owns the name or the log has no directory.
    pub fn checkpoint_offsets(&mut self, shared: &LaneContext) -> Option<CheckpointOffsets> {
        // The next start creates such a log again, and would rewrite the checkpoints to remove each entry.
        if !self.log.has_directory() {
            return None;
        }
        // Read the count before checking the name, so that a topic that takes it later invalidates these offsets.
        let truncations = shared.dirs.truncation_count();
        if !shared.dirs.owns_name(&self.handle.name, self.handle.id.topic) {
            return None;
        }
        assert!(
            self.log.recovery_point() <= self.log.log_end(),
            "a checkpoint must not claim that records beyond the log end offset are durable"
        );
        self.checkpointed_point = self.checkpointed_point.max(self.log.recovery_point());
        // The next process must also know of the records that the log lacks.
        let (high_watermark, committed_epoch) = self.committed_end();
        Some(CheckpointOffsets {
            partition: self.handle.name.clone(),
            dir: self.dir,
            recovery_point: self.log.recovery_point_to_checkpoint(),
            log_start: self.log.log_start(),
            high_watermark,
            committed_epoch: (ids::Offset::ZERO < high_watermark).then_some(CommittedEpoch {
                topic: self.handle.id.topic,
                epoch: committed_epoch,
                log_start: self.log.log_start(),
            }),
            cleaned_upto: self.log.first_dirty_offset(),
            truncations,
        })
    }
}
