//! After healing, the store holds only its identity, one metadata copy, and the objects to which the pointers lead. With
//! diskless topics, it also holds the probe, the live objects of the write-ahead logs in the image, seals, and the packs from
//! the oldest one in use.

use super::Invariant;
use crate::observation::Observation;
use crate::store::Bucket;

/// Tracks the store.
#[derive(Default)]
pub struct NoOrphanAfterHealing(Bucket);

impl Invariant for NoOrphanAfterHealing {
    fn name(&self) -> &'static str {
        "the store has no orphaned objects"
    }

    fn source(&self) -> &'static str {
        "tiered-storage.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Tiering(event) => self.0.apply(event),
            Observation::Converged { image, .. } => {
                if let Some(key) = self.0.find_orphan(image) {
                    return Err(format!("nothing refers to {key}"));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
