//! Remembers which copies of mirrored partitions an operator has discarded, even if a rollback loses that record.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, PartitionId};
use metadata::image::Image;

/// The first leader epoch of each partition's newest copy.
#[derive(Default)]
pub struct RecopyEpochs(BTreeMap<PartitionId, LeaderEpoch>);

impl RecopyEpochs {
    /// Adds those of an image.
    pub fn update(&mut self, image: &Image) {
        for (id, recopy) in &image.mirrors.recopies {
            let epoch = self.0.entry(*id).or_insert(recopy.leader_epoch);
            *epoch = recopy.leader_epoch.max(*epoch);
        }
    }

    /// Returns true if the batches of this leader epoch were discarded.
    #[must_use]
    pub fn is_discarded(&self, id: PartitionId, epoch: LeaderEpoch) -> bool {
        self.0.get(&id).is_some_and(|first| epoch < *first)
    }
}
