//! An idempotent producer never gets OUT_OF_ORDER_SEQUENCE_NUMBER for its oldest pending batch, whether sent for the
//! first time or again, because everything before it was acknowledged. Only a deposed leader may lack those batches.

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;

/// Checks each rejection independently.
#[derive(Default)]
pub struct NoSequenceGap {
    newest: NewestImage,
}

impl Invariant for NoSequenceGap {
    fn name(&self) -> &'static str {
        "no producer sequence gap"
    }

    fn source(&self) -> &'static str {
        "T-1, T-2, T-10"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        self.newest.advance(observation);
        let is_deposed = |broker, partition| {
            let state = self.newest.image.partition(partition);
            state.is_some_and(|state| state.leader != Some(broker))
        };
        match observation {
            Observation::SequenceRefused {
                client,
                broker,
                partition,
                in_flight_before: 0,
            } if !is_deposed(*broker, *partition) => Err(format!(
                "client {client} has everything acknowledged before a batch for {partition}, which is out of order"
            )),
            _ => Ok(()),
        }
    }
}
