//! A client gets each batch with the offsets and the leader epoch that it was committed with. The checksum covers neither.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};

use super::Invariant;
use crate::observation::{Observation, StoredBatch};

/// Tracks the committed batches by their base offset.
#[derive(Default)]
pub struct ServedIsCommitted(BTreeMap<(PartitionId, Offset), StoredBatch>);

impl Invariant for ServedIsCommitted {
    fn name(&self) -> &'static str {
        "clients get batches as they were committed"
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
                let keyed = batches.iter().map(|batch| ((*partition, batch.base), *batch));
                self.0.extend(keyed);
            }
            Observation::Served {
                by,
                partition,
                batches,
                ..
            } => {
                for batch in batches {
                    let committed = self.0.get(&(*partition, batch.base));
                    if committed != Some(batch) {
                        return Err(format!(
                            "{by:?} {partition}: a client gets {batch:?} where {committed:?} was committed"
                        ));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}
