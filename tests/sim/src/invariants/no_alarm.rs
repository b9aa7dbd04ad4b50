//! No process raises an alarm: no replay contradiction, no foreign lineage, no corruption that was not injected.

use super::Invariant;
use crate::observation::Observation;

/// Checks each alarm independently.
#[derive(Default)]
pub struct NoAlarm;

impl Invariant for NoAlarm {
    fn name(&self) -> &'static str {
        "no process raises an alarm"
    }

    fn source(&self) -> &'static str {
        "R0.9"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Alarm { by, message } => Err(format!("{by}: {message}")),
            _ => Ok(()),
        }
    }
}
