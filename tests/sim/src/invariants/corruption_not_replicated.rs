//! Corruption stays on its disk: no replica copies a batch with a bad checksum.

use std::collections::BTreeSet;

use ids::BrokerId;

use super::Invariant;
use crate::observation::Observation;

/// Tracks the brokers whose disk has corrupted data.
#[derive(Default)]
pub struct CorruptionNotReplicated(BTreeSet<BrokerId>);

impl Invariant for CorruptionNotReplicated {
    fn name(&self) -> &'static str {
        "corruption is not replicated"
    }

    fn source(&self) -> &'static str {
        "R-37, F-26"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::BitRot { broker } | Observation::FileDamaged { broker } => {
                self.0.insert(*broker);
            }
            Observation::DiskReplaced { broker } => {
                self.0.remove(broker);
            }
            Observation::CorruptBatch { by, partition, at } if !self.0.contains(&by.broker) => {
                return Err(format!(
                    "{by:?} {partition}: the batch at {at} is corrupt, although the disk is healthy"
                ));
            }
            _ => {}
        }
        Ok(())
    }
}
