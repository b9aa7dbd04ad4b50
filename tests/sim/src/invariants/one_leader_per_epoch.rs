//! In one leader epoch of a partition at most one broker writes.

use std::collections::BTreeMap;

use ids::{BrokerId, LeaderEpoch, PartitionId};

use super::Invariant;
use crate::observation::Observation;

/// Tracks the broker that wrote in each epoch.
#[derive(Default)]
pub struct OneLeaderPerEpoch(BTreeMap<(PartitionId, LeaderEpoch), BrokerId>);

impl Invariant for OneLeaderPerEpoch {
    fn name(&self) -> &'static str {
        "one writable leader per epoch"
    }

    fn source(&self) -> &'static str {
        "R3.2, F-37"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let (by, partition, epoch) = match observation {
            Observation::BecameLeader {
                by, partition, epoch, ..
            }
            | Observation::Appended {
                by, partition, epoch, ..
            } => (by, partition, epoch),
            _ => return Ok(()),
        };
        let existing = *self.0.entry((*partition, *epoch)).or_insert(by.broker);
        if existing == by.broker {
            return Ok(());
        }
        Err(format!(
            "{partition} epoch {epoch}: broker {existing} led, and so does broker {}",
            by.broker
        ))
    }
}
