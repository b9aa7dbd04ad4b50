//! An idempotent producer goes on where it was: whoever sends its oldest open batch, once more or for the first time, is never
//! told OUT_OF_ORDER_SEQUENCE_NUMBER, for everything before it was acknowledged.

use super::Invariant;
use crate::observation::Observation;

/// Looks at each refusal by itself.
#[derive(Default)]
pub struct NoSequenceGap;

impl Invariant for NoSequenceGap {
    fn name(&self) -> &'static str {
        "producers go on where they were"
    }

    fn source(&self) -> &'static str {
        "T-1, T-2, T-10"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::SequenceRefused {
                client,
                partition,
                in_flight_before: 0,
            } => Err(format!(
                "client {client} has everything acknowledged before a batch for {partition}, which is out of order"
            )),
            _ => Ok(()),
        }
    }
}
