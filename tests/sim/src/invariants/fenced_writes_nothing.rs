//! A fenced producer writes nothing: in a log, no transactional batch has a lower epoch than the producer's previous batch
//! or marker. This includes the offsets that a coordinator writes for the producer.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId, ProducerId};

use super::Invariant;
use crate::observation::Observation;

/// Tracks the producer epoch of every committed transactional batch.
#[derive(Default)]
pub struct FencedWritesNothing(BTreeMap<(PartitionId, ProducerId), BTreeMap<Offset, i16>>);

impl Invariant for FencedWritesNothing {
    fn name(&self) -> &'static str {
        "a fenced producer writes nothing"
    }

    fn source(&self) -> &'static str {
        "T-23"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::CommittedTxnBatches { partition, batches } = observation else {
            return Ok(());
        };
        for batch in batches {
            let epochs = self.0.entry((*partition, batch.producer)).or_default();
            let previous = epochs.range(..batch.offset).next_back();
            if let Some((at, epoch)) = previous.filter(|(_, epoch)| !batch.is_marker && batch.epoch < **epoch)
            {
                return Err(format!("{partition}: {batch:?} follows epoch {epoch} at {at}"));
            }
            epochs.insert(batch.offset, batch.epoch);
        }
        Ok(())
    }
}
