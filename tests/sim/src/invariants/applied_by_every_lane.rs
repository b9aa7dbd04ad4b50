//! A broker reports an offset as applied only after every lane has applied it.

use super::Invariant;
use crate::observation::Observation;

/// Checks each report independently.
#[derive(Default)]
pub struct AppliedByEveryLane;

impl Invariant for AppliedByEveryLane {
    fn name(&self) -> &'static str {
        "applied means applied by every lane"
    }

    fn source(&self) -> &'static str {
        "R1.11"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Applied { by, below, lanes } = observation else {
            return Ok(());
        };
        match lanes.iter().find(|lane| **lane < *below) {
            Some(lane) => Err(format!("{by:?} reported {below} while a lane is at {lane}")),
            None => Ok(()),
        }
    }
}
