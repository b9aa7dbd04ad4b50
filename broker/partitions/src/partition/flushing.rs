//! The appends that wait for a sync because of `flush.messages`.
//!
//! A partition has at most one such sync in progress, and the next covers everything appended meanwhile. The leader's replica
//! learns of an append only after the sync, so the high watermark cannot pass it earlier. Followers fetch it at once, and
//! so sync at the same time as the leader.

use broker_core::replica_fetcher::LogWriteOutcome;
use ids::Moment;
use local_log::{AppendError, AppendOutcome, LogFault, SyncAction, SyncReceipt};
use tokio::sync::oneshot;

use super::LocalPartition;
use super::unsynced::PendingAppend;
use crate::delayed_produce::AppendState;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Returns true if appends are waiting for a sync.
    pub fn awaits_sync(&self) -> bool {
        !self.unsynced.appends.is_empty() || self.unsynced.fetch.is_some()
    }

    pub(super) fn complete_after_sync(&mut self, shared: &LaneContext, append: PendingAppend) {
        let (delayed, index) = &append.delayed_produce;
        delayed.report(*index, AppendState::Syncing);
        self.unsynced.appends.push_back((append, shared.now()));
    }

    pub(super) fn reply_after_sync(&mut self, reply: oneshot::Sender<LogWriteOutcome>) {
        self.unsynced.fetch = Some(reply);
    }

    /// Completes the work that is durable, and starts a sync for the rest. Call it after each event.
    pub(super) fn advance_flush(&mut self, shared: &LaneContext) {
        if !self.awaits_sync() || self.needs_sync {
            return;
        }
        self.complete_synced(shared);
        if !self.awaits_sync() || self.unsynced.is_syncing {
            return;
        }
        match self.log.records_sync_job() {
            Ok(Some(job)) => {
                self.unsynced.is_syncing = true;
                shared.outbox.syncs.flush(self.dir, self.sync_request(job));
            }
            Ok(None) => {}
            Err(fault) => self.on_flush_failed(shared, &fault),
        }
    }

    pub(super) fn on_records_synced(&mut self, shared: &LaneContext, result: Result<SyncReceipt, LogFault>) {
        self.unsynced.is_syncing = false;
        match result {
            Ok(receipt) => self.log.finish_sync(receipt),
            Err(fault) => self.on_flush_failed(shared, &fault),
        }
    }

    /// A leader's appends keep waiting if a resource ran out. A fetcher must not, because it has other partitions.
    fn on_flush_failed(&mut self, shared: &LaneContext, fault: &LogFault) {
        self.needs_sync = true;
        self.schedule_retry(shared);
        self.on_sync_failed(shared, fault);
        self.fail_unsynced_fetch();
    }

    /// Syncs the log on this thread, and completes the work that waited for it.
    pub fn sync_and_respond(&mut self, shared: &LaneContext) {
        if self.retry_sync_at.is_some_and(|retry_at| shared.now() < retry_at) {
            return;
        }
        match self.make_durable(shared) {
            Ok(()) => self.complete_synced(shared),
            Err(fault) => self.on_sync_failed(shared, &fault),
        }
    }

    fn complete_synced(&mut self, shared: &LaneContext) {
        let synced_end = self.log.synced_end();
        let is_synced = |(append, _): &mut (PendingAppend, Moment)| {
            append.appended.sync != SyncAction::BeforeResponse || append.appended.last_offset < synced_end
        };
        while let Some((append, written_at)) = self.unsynced.appends.pop_front_if(is_synced) {
            let waited = shared.now().since(written_at);
            append.delayed_produce.0.record_sync_time(waited);
            self.complete_append(shared, append);
        }
        if synced_end == self.log.log_end() {
            self.reply_to_fetcher(LogWriteOutcome::Done(self.local_log()));
        }
    }

    /// Fails the work that waits for a sync, so that its senders retry. The batches stay in the log.
    pub(super) fn fail_unsynced(&mut self, shared: &LaneContext) {
        while let Some((append, _)) = self.unsynced.appends.pop_front() {
            let fault = self.pending_sync_fault();
            self.record_failed_write(shared, &fault);
            let error = AppendError::Fault(fault);
            let log_start = self.log.log_start();
            let (delayed, index) = append.delayed_produce;
            delayed.report(index, AppendState::Failed { error, log_start });
            if append.appended.outcome == AppendOutcome::Written {
                self.unsynced.failed_end = Some(append.appended.last_offset.next());
            }
        }
        self.fail_unsynced_fetch();
    }

    /// Tells the replica of the batches that [`Self::fail_unsynced`] has left in the log. Call it once they are durable, or
    /// the replica no longer leads: its high watermark may then pass them.
    pub(super) fn report_failed_appends(&mut self, shared: &LaneContext) {
        if let Some(end) = self.unsynced.failed_end.take() {
            self.on_log_extended(shared, end);
        }
    }

    fn fail_unsynced_fetch(&mut self) {
        let outcome = if self.is_offline() {
            LogWriteOutcome::Failed
        } else {
            LogWriteOutcome::DiskFull
        };
        self.reply_to_fetcher(outcome);
    }

    fn reply_to_fetcher(&mut self, outcome: LogWriteOutcome) {
        if let Some(reply) = self.unsynced.fetch.take() {
            // The fetcher may have stopped meanwhile.
            let _ = reply.send(outcome);
        }
    }

    /// Ends all waiting work, before a change that it must not outlast.
    pub(super) fn settle_unsynced(&mut self, shared: &LaneContext) {
        if self.awaits_sync() || self.needs_sync {
            self.sync_and_respond(shared);
            self.needs_sync |= self.awaits_sync();
            self.fail_unsynced(shared);
        }
    }
}
