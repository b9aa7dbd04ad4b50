//! Whether a log lies where the controller thinks (R3.80). A directory that fails takes from a partition what the
//! controller knows to lie there, and nothing else: where it does not know, the partition keeps a leader that cannot
//! serve. So it is told (R3.81), and until the metadata show that, no stop counts as an orderly one.

use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::image::Image;
use partition_log::TopicPartition;
use tracing::warn;

use super::Dirs;
use super::directory::DirIndex;

impl Dirs {
    /// Looks whether a log lies in the directory that is assigned, or in the only one. Returns whether it does.
    pub fn placed_well(&self, id: PartitionId, dir: DirIndex, assigned: DirectoryId) -> bool {
        let is_well = self.id(dir) == assigned || self.count() == 1;
        if !is_well {
            self.lies_elsewhere(id, dir);
        }
        is_well
    }

    pub(super) fn lies_elsewhere(&self, id: PartitionId, dir: DirIndex) {
        self.misplaced.lock().insert(id, dir);
        self.another_misplaced.notify_one();
    }

    /// A start found it so.
    pub(super) fn tell_misplaced(&self, partition: &TopicPartition, dir: DirIndex, assigned: DirectoryId) {
        let known = self.dirs.iter().find(|dir| dir.id == assigned);
        let assigned = known.map_or_else(|| "none".to_owned(), |dir| dir.path.display().to_string());
        warn!(%partition, directory = %self.path(dir).display(), %assigned,
            "a log lies in another directory than the assigned one: it is served there, and the controller is told");
    }

    /// Where the replicas lie of which `image` says something else. The others are forgotten.
    pub fn misplaced(&self, image: &Image, me: BrokerId) -> Vec<(PartitionId, DirectoryId)> {
        let mut misplaced = self.misplaced.lock();
        misplaced.retain(|id, dir| {
            let assigned = image.partition(*id).and_then(|state| state.directory_on(me));
            assigned.is_some_and(|assigned| assigned != self.id(*dir))
        });
        misplaced.iter().map(|(id, dir)| (*id, self.id(*dir))).collect()
    }

    /// Waits until there may be one more of them.
    pub async fn another_misplaced(&self) {
        self.another_misplaced.notified().await;
    }
}
