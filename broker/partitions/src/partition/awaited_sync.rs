//! The sync that the controller waits for before it removes other replicas or applies a lower `min.insync.replicas`.

use broker_core::replica::ReplicaAssignment;
use ids::PartitionEpoch;

use super::LocalPartition;
use super::unsynced::AwaitedSync;
use crate::shared::LaneContext;

/// Returns the partition epoch, if the controller waits for a sync of this replica.
pub(super) fn awaited_epoch(assignment: &ReplicaAssignment) -> Option<PartitionEpoch> {
    let state = &assignment.state;
    let is_awaited = state.replicas_to_sync().any(|broker| broker == assignment.me);
    is_awaited.then_some(state.epoch)
}

impl LocalPartition {
    /// Starts or ends the sync after a new assignment, for which [`awaited_epoch`] has returned `epoch`.
    pub(super) fn set_awaited_sync(&mut self, shared: &LaneContext, epoch: Option<PartitionEpoch>) {
        let current = match self.awaited_sync {
            AwaitedSync::None => None,
            AwaitedSync::Running { epoch, .. } | AwaitedSync::Reported(epoch) => Some(epoch),
        };
        if current == epoch {
            return;
        }
        shared.partitions.reports.remove_synced(self.handle.id);
        let end = self.log.log_end();
        self.awaited_sync = epoch.map_or(AwaitedSync::None, |epoch| AwaitedSync::Running { epoch, end });
        self.advance_awaited_sync(shared);
    }

    /// Reports the sync once it is done, and otherwise submits one. Call it when a background sync has succeeded.
    pub(super) fn advance_awaited_sync(&mut self, shared: &LaneContext) {
        let AwaitedSync::Running { epoch, end } = self.awaited_sync else {
            return;
        };
        if self.is_offline() {
            return;
        }
        // A follower may have truncated uncommitted records since.
        if self.log.is_durable_to(end.min(self.log.log_end())) {
            self.awaited_sync = AwaitedSync::Reported(epoch);
            shared.partitions.reports.add_synced(self.handle.id, epoch);
        } else if self.retry_sync_at.is_none() {
            self.sync_in_background(shared);
        }
    }
}
