//! Responses leave a connection in request order, and only consecutive Produce requests overlap.

use super::Invariant;
use crate::observation::Observation;

/// Checks each response independently.
#[derive(Default)]
pub struct ResponsesInOrder;

impl Invariant for ResponsesInOrder {
    fn name(&self) -> &'static str {
        "responses are in request order"
    }

    fn source(&self) -> &'static str {
        "A-12"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::ResponseOutOfOrder { by, number, before } => {
                Err(format!("{by:?} responded to request {number} after {before}"))
            }
            Observation::StartedOutOfOrder { by, number, before } => Err(format!(
                "{by:?} started request {number} while {before} was in flight"
            )),
            _ => Ok(()),
        }
    }
}
