//! A controller that becomes active has applied everything committed in earlier terms.

use ids::{MetadataOffset, Term};

use super::Invariant;
use crate::observation::Observation;

/// Tracks the highest committed offset, and the highest term of an active controller.
#[derive(Default)]
pub struct ActiveIsCaughtUp {
    committed: MetadataOffset,
    term: Option<Term>,
}

impl Invariant for ActiveIsCaughtUp {
    fn name(&self) -> &'static str {
        "the active controller has applied the log"
    }

    fn source(&self) -> &'static str {
        "controller/README, promises"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Committed { image, .. } => self.committed = self.committed.max(image.next_offset),
            Observation::RolledBack(image) => {
                self.committed = image.next_offset;
                self.term = None;
            }
            // A stalled driver can learn of its election after its successor has committed more.
            Observation::Activated {
                controller,
                term,
                applied,
            } if self.term <= Some(*term) => {
                self.term = Some(*term);
                if *applied < self.committed {
                    return Err(format!(
                        "controller {controller} is active in term {term} at {applied} of {}",
                        self.committed
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
