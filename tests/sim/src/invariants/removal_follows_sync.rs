//! A reassignment removes replicas only after those that stay have the committed records on disk.

use super::Invariant;
use crate::observation::Observation;

/// Checks each removal independently.
#[derive(Default)]
pub struct RemovalFollowsSync;

impl Invariant for RemovalFollowsSync {
    fn name(&self) -> &'static str {
        "a replica is removed only after the others have synced"
    }

    fn source(&self) -> &'static str {
        "disks.md, changes that wait for an fsync"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::ReplicaReplacedOthers {
                broker,
                partition,
                committed,
                synced_end,
            } if synced_end < committed => Err(format!(
                "broker {broker} has synced {partition} up to {synced_end} of {committed}"
            )),
            _ => Ok(()),
        }
    }
}
