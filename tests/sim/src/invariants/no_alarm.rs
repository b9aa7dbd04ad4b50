//! No process calls for help: no contradiction in replay, no foreign lineage, no damage where none was done.

use super::Invariant;
use crate::observation::Observation;

/// Looks at each call by itself.
#[derive(Default)]
pub struct NoAlarm;

impl Invariant for NoAlarm {
    fn name(&self) -> &'static str {
        "nobody calls for help"
    }

    fn source(&self) -> &'static str {
        "R0.9"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Alarm { by, message: kind } => Err(format!("{by}: {kind}")),
            _ => Ok(()),
        }
    }
}
