//! An acknowledgement names the offsets of its batch, also with `acks=1`. With `flush.messages=1`, the batch is synced.
//!
//! A batch with `acks=1` can be lost, but its offsets then get other records only in another leader epoch.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, Offset, PartitionId};

use super::Invariant;
use crate::observation::{Observation, StoredBatch};

/// Tracks each acknowledged batch by its leader epoch and its last offset.
#[derive(Default)]
pub struct AcknowledgementsAreTrue(BTreeMap<(PartitionId, LeaderEpoch, Offset), StoredBatch>);

impl AcknowledgementsAreTrue {
    fn check_overlap(&self, partition: PartitionId, batch: &StoredBatch) -> Result<(), String> {
        let from = (partition, batch.leader_epoch, batch.base);
        let to = (partition, batch.leader_epoch, Offset(i64::MAX));
        let Some((_, acknowledged)) = self.0.range(from..=to).next() else {
            return Ok(());
        };
        // A compacted log reports no checksums.
        let is_same = (acknowledged.base, acknowledged.last) == (batch.base, batch.last)
            && (batch.crc == 0 || batch.crc == acknowledged.crc);
        if acknowledged.base <= batch.last && !is_same {
            return Err(format!(
                "{partition} has {batch:?} where {acknowledged:?} was acknowledged"
            ));
        }
        Ok(())
    }
}

impl Invariant for AcknowledgementsAreTrue {
    fn name(&self) -> &'static str {
        "an acknowledged batch is written and synced as promised"
    }

    fn source(&self) -> &'static str {
        "guarantees.md, durability"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::BatchAcknowledged {
                partition,
                batch,
                lacks_sync,
            } => {
                if *lacks_sync {
                    return Err(format!("{partition} acknowledges {batch:?} before its sync"));
                }
                self.check_overlap(*partition, batch)?;
                self.0
                    .insert((*partition, batch.leader_epoch, batch.last), *batch);
                Ok(())
            }
            Observation::CommittedBatches {
                partition, batches, ..
            } => batches
                .iter()
                .try_for_each(|batch| self.check_overlap(*partition, batch)),
            _ => Ok(()),
        }
    }
}
