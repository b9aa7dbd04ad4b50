//! An idempotent producer never gets OUT_OF_ORDER_SEQUENCE_NUMBER for its oldest pending batch, whether sent for the
//! first time or again, because everything before it was acknowledged.

use super::Invariant;
use crate::observation::Observation;

/// Checks each rejection independently.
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
