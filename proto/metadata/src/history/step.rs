//! One step of a history, and where it comes from.

use std::sync::Arc;

use super::path::Path;
use super::tree::{Change, changes};
use crate::batch::{MetadataBatch, Provenance};
use crate::delta::{ChangedKeys, Delta};
use crate::image::Image;
use crate::replay::ReplayError;
use ids::MetadataOffset;

/// Where in the log something was written, by whom and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Of the last record of its batch: the first offset at which it is seen.
    pub offset: MetadataOffset,
    /// Who asked.
    pub provenance: Provenance,
}

/// From one state of the metadata to the next.
#[derive(Clone, Debug)]
pub struct Step {
    /// The state before.
    pub before: Image,
    /// The state after.
    pub after: Image,
    /// What differs.
    pub delta: Delta,
    /// `None` where the batches between are not kept.
    pub origin: Option<Arc<Origin>>,
}

impl Step {
    /// The next batch of a history, which leaves out those that say nothing.
    ///
    /// # Errors
    /// When it contradicts the state before it.
    pub fn from_batch(before: &Image, batch: &MetadataBatch) -> Result<Self, ReplayError> {
        let (mut after, mut touched) = (before.clone(), ChangedKeys::default());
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

    /// To a state of which it is not known how it came about.
    #[must_use]
    pub fn from_gap(before: &Image, after: Image) -> Self {
        Self {
            delta: Delta::between(before, &after),
            before: before.clone(),
            after,
            origin: None,
        }
    }

    /// What it changed at a path and below.
    #[must_use]
    pub fn changes(&self, prefix: &Path) -> Vec<Change> {
        changes(&self.before, &self.after, &self.delta, prefix)
    }
}
