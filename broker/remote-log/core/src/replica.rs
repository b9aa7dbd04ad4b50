//! Compares a replica's local log with the partition's remote log.

use std::sync::Arc;

use ids::{BrokerId, LeaderEpoch, Offset, PartitionId, StorageMode};
use local_log::{LeaderEpochCache, ReadView, RemoteTier};
use metadata::image::Image;

use crate::mutants::{self, Mutant};

/// The offsets and leader epochs of a local log.
#[derive(Clone, Debug, Default)]
pub struct LocalLog {
    pub log_start: Offset,
    pub local_start: Offset,
    pub last_stable: Offset,
    /// [`ReadView::flushable_end`].
    pub flushable_end: Offset,
    pub log_end: Offset,
    pub epochs: Arc<LeaderEpochCache>,
}

impl From<&ReadView> for LocalLog {
    fn from(view: &ReadView) -> Self {
        // The local start is read first. If both move meanwhile, deleted records then do not look remote.
        let local_start = view.local_start();
        let epochs = view.epochs();
        let bounds = view.bounds();
        Self {
            log_start: bounds.log_start,
            local_start,
            last_stable: bounds.last_stable,
            flushable_end: view.flushable_end(),
            log_end: bounds.log_end,
            epochs,
        }
    }
}

impl LocalLog {
    /// Returns true if the replica depends on the object store for some of its records.
    pub fn has_remote_records(&self) -> bool {
        self.log_start < self.local_start
    }

    /// Returns true if this log reaches `end`, and its last record before `end` is from `last_epoch` or is not local.
    pub(crate) fn continues(&self, end: Offset, last_epoch: Option<LeaderEpoch>) -> bool {
        end <= self.local_start
            || (end <= self.log_end && self.epochs.epoch_for_offset(Offset(end.0 - 1)) == last_epoch)
    }
}

/// Adds a partition's pointer to the local retention of its topic. Returns `None` if the topic is not tiered.
pub fn remote_tier(
    image: &Image,
    partition: PartitionId,
    broker: BrokerId,
    retention: RemoteTier,
) -> Option<RemoteTier> {
    let log = image.remote.log(partition);
    let storage_mode = image.storage_mode(partition.topic);
    let is_leader = image
        .partition(partition)
        .is_some_and(|state| state.leader == Some(broker));
    (storage_mode != StorageMode::Local).then(|| RemoteTier {
        start: log.start,
        end: log.end,
        largest_timestamp: log.largest_timestamp,
        is_stale: image.is_remote_log_stale(partition),
        leader_may_fill_gap: storage_mode == StorageMode::Tiered
            && image.rollback.last.is_some()
            && !is_leader,
        storage_mode,
        ..retention
    })
}

/// Returns true if an elected replica may start to serve. Otherwise it lacks committed remote records, which win an
/// unclean election: its [`crate::LeaderTask`] first restarts its log at the remote end. A diskless partition needs a
/// takeover by the [`crate::WalManager`] in every leader epoch, unless it has never had a record.
pub fn may_lead(image: &Image, partition: PartitionId, local: &LocalLog) -> bool {
    match image.storage_mode(partition.topic) {
        StorageMode::Local => true,
        StorageMode::Tiered => {
            mutants::is_selected(Mutant::LeaderIgnoresRemoteLog) || covers_remote_log(image, partition, local)
        }
        StorageMode::Diskless => {
            let log = image.remote.log(partition);
            let is_new = local.log_end.max(log.start).max(log.end) == Offset::ZERO
                && !image.has_pending_wals(partition);
            is_new || (local.log_end > Offset::ZERO && mutants::is_selected(Mutant::LogKeptAcrossEpochs))
        }
    }
}

/// Returns true if the local log of a tiered partition is known to reach the end of the remote log without diverging.
fn covers_remote_log(image: &Image, partition: PartitionId, local: &LocalLog) -> bool {
    let log = image.remote.log(partition);
    // An empty disk cannot show that the store has no newer manifest.
    let may_lack_records = image.is_remote_log_stale(partition) && local.log_end == Offset::ZERO;
    // Earlier compaction can leave equal logs with different epoch entries, so these count only if logs can diverge.
    let is_after_unclean_election = image
        .partition(partition)
        .is_some_and(|state| log.last_epoch < state.last_unclean_epoch);
    let is_after_rollback = image
        .rollback
        .last
        .is_some_and(|rollback| log.last_epoch < Some(rollback.raised_to.leader_epoch));
    let has_diverged = log.manifest.is_some()
        && (is_after_unclean_election || is_after_rollback)
        && !local.continues(log.end, log.last_epoch);
    log.start.max(log.end) <= local.log_end && !may_lack_records && !has_diverged
}
