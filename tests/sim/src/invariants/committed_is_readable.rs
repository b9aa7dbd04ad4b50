//! A replica can read everything that it counts as committed: a failed write leaves no hole.

use super::Invariant;
use crate::observation::Observation;

/// Checks each read independently.
#[derive(Default)]
pub struct CommittedIsReadable;

impl Invariant for CommittedIsReadable {
    fn name(&self) -> &'static str {
        "committed records are readable"
    }

    fn source(&self) -> &'static str {
        "disks.md, what a failed sync leaves"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Unreadable { by, partition, at } => Err(format!(
                "{by:?} {partition}: no batch can be read at {at}, below the high watermark"
            )),
            _ => Ok(()),
        }
    }
}
