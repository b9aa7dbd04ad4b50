//! Tracks logs that are not in the directory that the controller assigned (R3.80). When a directory fails, the
//! controller only removes the replicas that it knows to be there, so a misplaced log could keep a leader that cannot
//! serve. The broker therefore reports it (R3.81), and no shutdown counts as clean until the metadata reflects that.

use ids::{BrokerId, DirectoryId, PartitionId};
use local_log::TopicPartition;
use metadata::image::Image;
use tracing::warn;

use super::LogDirs;
use super::directory::DirIndex;

impl LogDirs {
    /// Returns true if the log is in its assigned directory or there is only one directory. Otherwise records it as
    /// misplaced.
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

    /// Warns about a misplaced log found at startup.
    pub(super) fn log_misplaced(&self, partition: &TopicPartition, dir: DirIndex, assigned: DirectoryId) {
        let known = self.dirs.iter().find(|dir| dir.id == assigned);
        let assigned = known.map_or_else(|| "none".to_owned(), |dir| dir.path.display().to_string());
        warn!(%partition, directory = %self.path(dir).display(), %assigned,
            "a log is not in its assigned log directory; serving it from where it is and notifying the controller");
    }

    /// Returns the actual directories of the replicas that `image` assigns elsewhere, and forgets the others.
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

    /// Waits until another log may be misplaced.
    pub async fn wait_for_misplaced(&self) {
        self.misplaced_notify.notified().await;
    }
}
