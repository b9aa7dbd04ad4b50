//! What the replicas tell the controller in the broker's heartbeats: the syncs that it waits for, and lost records.

use std::collections::BTreeMap;

use ids::{PartitionEpoch, PartitionId};
use metadata::loss::LossReport;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Limits that fit comfortably into a heartbeat. The rest follows when the controller has handled these.
const SYNCED_MAX: usize = 100_000;
const LOSSES_MAX: usize = 10_000;

/// The reports of all lanes.
#[derive(Default)]
pub struct ReplicaReports {
    synced: Mutex<BTreeMap<PartitionId, PartitionEpoch>>,
    losses: Mutex<Losses>,
    added: Notify,
}

#[derive(Default)]
struct Losses {
    unconfirmed: Vec<(PartitionId, LossReport)>,
    /// The number of those that the last heartbeat had.
    sent: usize,
}

impl ReplicaReports {
    pub(crate) fn add_synced(&self, partition: PartitionId, epoch: PartitionEpoch) {
        self.synced.lock().insert(partition, epoch);
        self.added.notify_one();
    }

    pub(crate) fn remove_synced(&self, partition: PartitionId) {
        self.synced.lock().remove(&partition);
    }

    pub(crate) fn add_loss(&self, partition: PartitionId, report: LossReport) {
        self.losses.lock().unconfirmed.push((partition, report));
        self.added.notify_one();
    }

    /// Asks for a heartbeat, because something else that it reports has changed.
    pub(crate) fn request_heartbeat(&self) {
        self.added.notify_one();
    }

    /// Waits for a new report.
    pub async fn added(&self) {
        self.added.notified().await;
    }

    /// Returns the replicas that have synced, each with the partition epoch in which its sync began.
    pub fn synced(&self) -> Vec<(PartitionId, PartitionEpoch)> {
        let synced = self.synced.lock();
        let entries = synced.iter().map(|(partition, epoch)| (*partition, *epoch));
        entries.take(SYNCED_MAX).collect()
    }

    /// Returns the losses for a heartbeat. The next one has them again, unless [`Self::confirm_losses`] is called.
    pub fn losses_to_send(&self) -> Vec<(PartitionId, LossReport)> {
        let mut losses = self.losses.lock();
        losses.sent = losses.unconfirmed.len().min(LOSSES_MAX);
        losses.unconfirmed[..losses.sent].to_vec()
    }

    /// Records that the controller has answered the last heartbeat.
    pub fn confirm_losses(&self) {
        let mut losses = self.losses.lock();
        let sent = std::mem::take(&mut losses.sent);
        losses.unconfirmed.drain(..sent);
    }
}
