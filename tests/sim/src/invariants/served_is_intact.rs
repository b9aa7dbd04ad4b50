//! No client gets a batch that fails its checksum. It does not matter whether the client would notice.

use super::Invariant;
use crate::observation::Observation;

/// Checks each response independently.
#[derive(Default)]
pub struct ServedIsIntact;

impl Invariant for ServedIsIntact {
    fn name(&self) -> &'static str {
        "no client gets a damaged batch"
    }

    fn source(&self) -> &'static str {
        "guarantees.md, damage"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Served {
                by,
                partition,
                damage: Some(damage),
                ..
            } => Err(format!("{by:?} {partition}: {damage}")),
            _ => Ok(()),
        }
    }
}
