//! Anything that a controller grants is in its committed image.

use super::Invariant;
use crate::observation::{Grant, Observation};

/// Checks each reply independently.
#[derive(Default)]
pub struct GrantedIsCommitted;

impl Invariant for GrantedIsCommitted {
    fn name(&self) -> &'static str {
        "controllers grant only committed changes"
    }

    fn source(&self) -> &'static str {
        "R0.1"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Granted {
            controller,
            grant,
            image,
        } = observation
        else {
            return Ok(());
        };
        let exists = match grant {
            Grant::Registration(epoch) => image.brokers.values().any(|broker| broker.epoch == *epoch),
            Grant::ProducerIds(first) => *first < image.next_producer_id,
            Grant::Topic(topic) => image.topics.contains_key(topic),
            Grant::Isr(partition, epoch) => image
                .partition(*partition)
                .is_some_and(|state| *epoch <= state.epoch),
        };
        if exists {
            Ok(())
        } else {
            Err(format!(
                "controller {controller} granted {grant:?}, which is not in its image at {}",
                image.next_offset
            ))
        }
    }
}
