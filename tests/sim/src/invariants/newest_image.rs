//! Follows the committed metadata for the invariants that compare consecutive images.

use std::sync::Arc;

use ids::{MetadataOffset, PartitionId};
use metadata::image::Image;

use crate::observation::Observation;
use crate::recopy_epochs::RecopyEpochs;

/// The newest image that any controller has committed.
#[derive(Default)]
pub struct NewestImage {
    pub image: Arc<Image>,
    pub recopies: RecopyEpochs,
    rolled_back_to: MetadataOffset,
}

impl NewestImage {
    /// Returns the previous image if the observation has a newer one.
    pub fn advance(&mut self, observation: &Observation) -> Option<Arc<Image>> {
        match observation {
            Observation::Committed { image, .. } if self.image.next_offset < image.next_offset => {
                self.recopies.update(image);
                Some(std::mem::replace(&mut self.image, Arc::clone(image)))
            }
            Observation::RolledBack(image) => {
                self.image = Arc::clone(image);
                self.rolled_back_to = image.next_offset;
                None
            }
            _ => None,
        }
    }

    /// Returns true if an operator has had a mirror copy the partition again since `before`.
    pub fn was_recopied(&self, before: &Image, partition: PartitionId) -> bool {
        before.mirrors.recopies.get(&partition) != self.image.mirrors.recopies.get(&partition)
    }

    /// Returns true if a rollback may have lost write-ahead logs of a partition, whether or not the controllers have noticed.
    pub fn has_lost_wals(&self, partition: PartitionId) -> bool {
        self.image.wal.released_below(partition) < self.rolled_back_to || self.image.has_lost_wals(partition)
    }

    /// Returns true if a rollback has brought back the pointer in `image`, whether or not the controllers have noticed.
    pub fn is_rolled_back(&self, image: &Image, partition: PartitionId) -> bool {
        image.remote.log(partition).version < self.rolled_back_to
    }
}
