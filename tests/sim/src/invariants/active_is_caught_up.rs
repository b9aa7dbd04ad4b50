//! A controller that becomes active has applied everything committed before.

use ids::MetadataOffset;

use super::Invariant;
use crate::observation::Observation;

/// Tracks the highest committed offset observed.
#[derive(Default)]
pub struct ActiveIsCaughtUp(MetadataOffset);

impl Invariant for ActiveIsCaughtUp {
    fn name(&self) -> &'static str {
        "the active controller has applied the log"
    }

    fn source(&self) -> &'static str {
        "controller/README, promises"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Committed { image, .. } => {
                self.0 = self.0.max(image.next_offset);
                Ok(())
            }
            Observation::RolledBack(image) => {
                self.0 = image.next_offset;
                Ok(())
            }
            Observation::Activated {
                controller,
                term,
                applied,
            } if *applied < self.0 => Err(format!(
                "controller {controller} is active in term {term} at {applied} of {}",
                self.0
            )),
            _ => Ok(()),
        }
    }
}
