//! Whether a log lies where the controller thinks (R3.80). A directory that fails takes from a partition what the
//! controller knows to lie there, and nothing else: where it does not know, the partition keeps a leader that cannot
//! serve. So it is told (R3.81), and until the metadata show that, no stop counts as an orderly one.

use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::image::Image;
use partition_log::TopicPartition;
use tracing::warn;

use super::LogDirs;
use super::directory::DirIndex;

impl LogDirs {
    /// Looks whether a log lies in the directory that is assigned, or in the only one. Returns whether it does.
    pub fn is_in_assigned_dir(&self, id: PartitionId, dir: DirIndex, assigned: DirectoryId) -> bool {
        let is_assigned = self.id(dir) == assigned || self.count() == 1;
        if !is_assigned {
            self.mark_misplaced(id, dir);
        }
        is_assigned
    }

    pub(super) fn mark_misplaced(&self, id: PartitionId, dir: DirIndex) {
        self.misplaced.lock().insert(id, dir);
        self.misplaced_notify.notify_one();
    }

    /// A start found it so.
    pub(super) fn log_misplaced(&self, partition: &TopicPartition, dir: DirIndex, assigned: DirectoryId) {
        let known = self.dirs.iter().find(|dir| dir.id == assigned);
        let assigned = known.map_or_else(|| "none".to_owned(), |dir| dir.path.display().to_string());
        warn!(%partition, directory = %self.path(dir).display(), %assigned,
            "a log is not in its assigned log directory; serving it from where it is and notifying the controller");
    }

    /// Where the replicas lie of which `image` says something else. The others are forgotten.
    pub fn misplaced(&self, image: &Image, broker_id: BrokerId) -> Vec<(PartitionId, DirectoryId)> {
        let mut misplaced = self.misplaced.lock();
        misplaced.retain(|id, dir| {
            let assigned = image
                .partition(*id)
                .and_then(|state| state.directory_on(broker_id));
            assigned.is_some_and(|assigned| assigned != self.id(*dir))
        });
        misplaced.iter().map(|(id, dir)| (*id, self.id(*dir))).collect()
    }

    /// Waits until there may be one more of them.
    pub async fn wait_for_misplaced(&self) {
        self.misplaced_notify.notified().await;
    }
}
