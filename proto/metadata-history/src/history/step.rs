//! One step of the metadata history, and its origin.

use std::sync::Arc;

use ids::MetadataOffset;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::delta::{ChangedKeys, Delta};
use metadata::image::Image;
use metadata::replay::ReplayError;

use super::path::Path;
use super::tree::{Change, changes};

/// The log position, author and reason of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The offset of the batch's last record, which is the first offset at which the change is visible.
    pub offset: MetadataOffset,
    pub provenance: Provenance,
}

/// A transition from one metadata image to the next.
#[derive(Clone, Debug)]
pub struct Step {
    pub before: Image,
    pub after: Image,
    pub delta: Delta,
    /// `None` if the batches in between are not retained.
    pub origin: Option<Arc<Origin>>,
}

impl Step {
    /// Creates the step for the next batch of a history. A history omits no-op batches, so offsets may jump.
    ///
    /// # Errors
    /// The batch contradicts the previous image.
    pub fn from_batch(before: &Image, batch: &MetadataBatch) -> Result<Self, ReplayError> {
        let mut after = before.clone();
        let mut touched = ChangedKeys::default();
        after.next_offset = batch.base_offset;
        after.apply_tracked(batch, batch.decided_in_term, &mut touched)?;
        let origin = Origin {
            offset: MetadataOffset(after.next_offset.0 - 1),
            provenance: batch.provenance.clone(),
        };
        Ok(Self {
            delta: Delta::from_changed_keys(&touched, before, &after),
            before: before.clone(),
            after,
            origin: Some(Arc::new(origin)),
        })
    }

    /// Creates a step to an image whose intermediate batches are unknown.
    #[must_use]
    pub fn from_gap(before: &Image, after: Image) -> Self {
        Self {
            delta: Delta::between(before, &after),
            before: before.clone(),
            after,
            origin: None,
        }
    }

    /// Returns the step's changes under a path.
    #[must_use]
    pub fn changes(&self, prefix: &Path) -> Vec<Change> {
        changes(&self.before, &self.after, &self.delta, prefix)
    }
}
