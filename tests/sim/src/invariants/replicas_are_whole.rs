//! After healing, the files of every replica have each committed batch intact, and its aborted transactions are listed.
//!
//! A compacted log may lack batches. `LatestValueRetained` checks which ones.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};

use super::Invariant;
use crate::observation::{Observation, StoredBatch};

/// Tracks the committed batches by their last offset.
#[derive(Default)]
pub struct ReplicasAreWhole(BTreeMap<(PartitionId, Offset), StoredBatch>);

impl Invariant for ReplicasAreWhole {
    fn name(&self) -> &'static str {
        "every replica is whole after healing"
    }

    fn source(&self) -> &'static str {
        "guarantees.md, damage"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::CommittedBatches {
                partition, batches, ..
            } => {
                let keyed = batches.iter().map(|batch| ((*partition, batch.last), *batch));
                self.0.extend(keyed);
                Ok(())
            }
            Observation::ReplicaFiles {
                broker,
                partition,
                offsets,
                is_compacted,
                batches,
                corrupt,
                unlisted_abort,
            } => {
                let is_foreign = |batch: &&StoredBatch| self.0.get(&(*partition, batch.last)) != Some(batch);
                let range = (*partition, offsets.start)..(*partition, offsets.end.max(offsets.start));
                let mut committed = self.0.range(range).map(|(_, batch)| batch);
                let is_missing = |batch: &&StoredBatch| {
                    let found = batches.binary_search_by_key(&batch.last, |stored| stored.last);
                    !is_compacted && found.is_err()
                };
                let problem = if let Some(at) = corrupt {
                    format!("the batch at {at} fails its checksum")
                } else if let Some(batch) = batches.iter().find(is_foreign) {
                    format!("{batch:?} was never committed")
                } else if let Some(batch) = committed.find(is_missing) {
                    format!("{batch:?} is missing")
                } else if let Some(at) = unlisted_abort {
                    format!("the aborted batch at {at} is not in the transaction index")
                } else {
                    return Ok(());
                };
                Err(format!("broker {broker} {partition}: {problem}"))
            }
            _ => Ok(()),
        }
    }
}
