//! A broker publishes images only at batch boundaries.

use std::collections::BTreeSet;

use ids::MetadataOffset;

use super::Invariant;
use crate::observation::Observation;

/// Tracks the end offsets of batches.
#[derive(Default)]
pub struct PublishedBetweenBatches(BTreeSet<MetadataOffset>);

impl Invariant for PublishedBetweenBatches {
    fn name(&self) -> &'static str {
        "images are published between batches"
    }

    fn source(&self) -> &'static str {
        "R5.50"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Committed { image, .. } => {
                self.0.insert(image.next_offset);
                Ok(())
            }
            Observation::Published { by, image } if !self.0.contains(&image.next_offset) => Err(format!(
                "{by:?} published {}, where no batch ends",
                image.next_offset
            )),
            _ => Ok(()),
        }
    }
}
