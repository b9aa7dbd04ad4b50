//! Keeps a partition's local log consistent with its remote log. A lane never waits for the object store.

use broker_core::fetch::WakeReason;
use broker_core::offsets::LogStart;
use broker_core::replica::ReplicaAssignment;
use broker_core::replica_fetcher::LogWriteOutcome;
use local_log::{LeaderEpochCache, Log, LogFault, RestartPoint};
use metadata::image::Image;
use remote_log::{LocalLog, may_lead};
use tracing::{debug, info};

use super::LocalPartition;
use crate::convert;
use crate::observer::Change;
use crate::shared::{LaneContext, LogConfigs};

/// If this broker is elected with a log that lacks remote records, removes the leader from the assignment and returns
/// the original. The replica is then a follower without a leader until its log has been restarted.
pub(super) fn defer_leadership(
    assignment: &mut ReplicaAssignment,
    log: &Log,
    image: &Image,
) -> Option<Box<ReplicaAssignment>> {
    let must_wait = assignment.is_local_leader()
        && log.config().remote.is_some()
        && !may_lead(image, assignment.partition, &LocalLog::from(&log.view()));
    must_wait.then(|| Box::new(std::mem::replace(assignment, assignment.without_leader())))
}

impl LocalPartition {
    /// Applies the log's config, which includes the offsets of its remote log.
    pub(super) fn update_config(&mut self, shared: &LaneContext, configs: &mut LogConfigs<'_>) {
        let before = self.log.config().remote;
        self.log.update_config(configs.get(shared, self.handle.id));
        if before == self.log.config().remote || self.is_offline() {
            return;
        }
        let aligned = self.log.align_log_start();
        self.on_log_start_moved(shared, LogStart(self.log.log_start()));
        if let Err(fault) = aligned {
            self.handle_fault(shared, "cannot advance the log start offset", &fault);
        }
    }

    /// Replaces the local log with the remote one. The committed pointer proves that the store has the offsets before `point`.
    pub(super) fn restart_from_remote(
        &mut self,
        shared: &LaneContext,
        point: &RestartPoint,
    ) -> Result<LogWriteOutcome, LogFault> {
        if point.offset < self.local_log().end.0 && self.deferred_leadership.is_none() {
            // That would lose records. The fetcher may not know of an earlier restart, whose sync has failed.
            return Ok(LogWriteOutcome::OffsetMismatch(self.local_log()));
        }
        if !self.log.can_restart_at(point) {
            return Ok(LogWriteOutcome::RemoteUnavailable);
        }
        self.assert_may_truncate();
        self.checkpoint_truncation(shared, self.log.log_start().min(point.offset))?;
        if self.deferred_leadership.is_some() {
            // The remote log wins against a local one that has diverged from it.
            self.keep_committed(shared, self.log.view().common_end(&point.epochs, point.offset));
        }
        let restarted = self.log.restart_from_remote(point);
        self.replica
            .on_log_replaced(convert::log_offsets(self.log.bounds()));
        self.observe(shared, Change::Truncated);
        self.sync_as_needed(restarted?, shared)?;
        self.end_at_startup = None;
        let partition = &self.handle.name;
        // Every new leader of a diskless partition does this.
        if self.log.config().is_diskless() {
            debug!(%partition, local_start = point.offset.0, "restarted the local log from the remote log");
        } else {
            info!(%partition, local_start = point.offset.0, "restarted the local log from the remote log");
        }
        self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
        if let Some(assignment) = self.deferred_leadership.take() {
            let effects = self.replica.apply_assignment(*assignment, shared.now());
            self.apply_effects(shared, effects);
        }
        Ok(LogWriteOutcome::Done(self.local_log()))
    }

    pub(super) fn restore_epochs(&mut self, shared: &LaneContext, epochs: &LeaderEpochCache) {
        if self.handle.is_leader()
            && let Err(fault) = self.log.restore_remote_epochs(epochs)
        {
            self.handle_fault(shared, "cannot write the leader epochs", &fault);
        }
    }
}
