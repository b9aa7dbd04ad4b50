//! Whoever begins to lead holds everything that was acknowledged under the epochs before.
//!
//! A broker may learn late that it was elected, when another one leads under a newer epoch already and has acknowledged
//! more: nobody follows the late one, so nothing is lost by it.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, Offset, PartitionId};

use super::Invariant;
use crate::observation::Observation;

/// The end of what was acknowledged under each epoch.
#[derive(Default)]
pub struct LeaderCompleteness(BTreeMap<(PartitionId, LeaderEpoch), Offset>);

impl Invariant for LeaderCompleteness {
    fn name(&self) -> &'static str {
        "leaders hold what was acknowledged"
    }

    fn source(&self) -> &'static str {
        "disks.md, what an acknowledgement promises"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Acknowledged {
                partition,
                epoch,
                end,
            } => {
                let existing = self.0.entry((*partition, *epoch)).or_default();
                *existing = (*existing).max(*end);
                Ok(())
            }
            Observation::BecameLeader {
                by,
                partition,
                epoch,
                log_end,
            } => {
                let earlier = self
                    .0
                    .range((*partition, LeaderEpoch(i32::MIN))..=(*partition, *epoch));
                match earlier.max_by_key(|(_, end)| **end) {
                    Some(((_, leader_epoch), end)) if log_end < end => Err(format!(
                        "{by:?} leads {partition} in epoch {epoch} with {log_end} records of {end} acknowledged in epoch {leader_epoch}"
                    )),
                    _ => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }
}
