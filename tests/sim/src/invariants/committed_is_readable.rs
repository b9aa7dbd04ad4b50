//! What a replica counts as committed it can give: no hole is left where a disk refused what was written.

use super::Invariant;
use crate::observation::Observation;

/// Looks at each reading by itself.
#[derive(Default)]
pub struct CommittedIsReadable;

impl Invariant for CommittedIsReadable {
    fn name(&self) -> &'static str {
        "what is committed can be read"
    }

    fn source(&self) -> &'static str {
        "disks.md, what a failed sync leaves"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Unreadable { by, partition, at } => Err(format!(
                "{by:?} {partition}: no batch can be read at {at}, below the watermark"
            )),
            _ => Ok(()),
        }
    }
}
