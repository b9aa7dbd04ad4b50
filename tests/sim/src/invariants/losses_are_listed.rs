//! If a surviving broker has evidence that a committed record is gone, its partition is in the list of losses.

use std::collections::BTreeMap;

use ids::{BrokerId, Offset, PartitionId};
use metadata::loss::LossScope;

use super::Invariant;
use crate::observation::Observation;

/// Tracks one witness of each partition.
#[derive(Default)]
pub struct LossesAreListed(BTreeMap<PartitionId, (BrokerId, Offset)>);

impl Invariant for LossesAreListed {
    fn name(&self) -> &'static str {
        "every known loss is listed"
    }

    fn source(&self) -> &'static str {
        "recovery.md, unacknowledged losses"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::LossWitnessed {
                broker,
                partition,
                end,
            } => {
                self.0.insert(*partition, (*broker, *end));
            }
            Observation::Converged { image, .. } => {
                for (partition, (broker, end)) in &self.0 {
                    if !image.losses.contains_key(&LossScope::Partition(*partition)) {
                        return Err(format!(
                            "broker {broker} knows that {partition} has lost committed records below {end}"
                        ));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}
