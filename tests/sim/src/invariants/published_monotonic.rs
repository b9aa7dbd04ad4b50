//! A broker never publishes a lower metadata offset than before.

use std::collections::BTreeMap;

use ids::MetadataOffset;

use super::Invariant;
use crate::observation::{Incarnation, Observation};

/// Tracks the last offset that each process published.
#[derive(Default)]
pub struct PublishedMonotonic(BTreeMap<Incarnation, MetadataOffset>);

impl Invariant for PublishedMonotonic {
    fn name(&self) -> &'static str {
        "a broker never publishes a lower offset"
    }

    fn source(&self) -> &'static str {
        "R5.51"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Published { by, image } = observation else {
            return Ok(());
        };
        match self.0.insert(*by, image.next_offset) {
            Some(before) if image.next_offset < before => {
                Err(format!("{by:?} published {} after {before}", image.next_offset))
            }
            _ => Ok(()),
        }
    }
}
