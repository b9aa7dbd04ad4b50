//! A new leader has every record acknowledged in earlier epochs.
//!
//! A broker may learn of its election late, after another broker already leads in a newer epoch and has acknowledged
//! more. No replica follows the late leader, so nothing is lost.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, Offset, PartitionId};

use super::Invariant;
use crate::observation::Observation;

/// Tracks the acknowledged end offset in each epoch.
#[derive(Default)]
pub struct LeaderCompleteness(BTreeMap<(PartitionId, LeaderEpoch), Offset>);

impl Invariant for LeaderCompleteness {
    fn name(&self) -> &'static str {
        "leaders have all acknowledged records"
    }

    fn source(&self) -> &'static str {
        "guarantees.md, durability"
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
