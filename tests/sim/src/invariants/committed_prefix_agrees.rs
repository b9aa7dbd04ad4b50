//! Below the high watermark, all replicas hold the same batches.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};

use super::Invariant;
use crate::observation::{Observation, StoredBatch};

/// Tracks the first committed batch seen at each base offset.
#[derive(Default)]
pub struct CommittedPrefixAgrees(BTreeMap<(PartitionId, Offset), StoredBatch>);

impl Invariant for CommittedPrefixAgrees {
    fn name(&self) -> &'static str {
        "logs are equal below the high watermark"
    }

    fn source(&self) -> &'static str {
        "F-34, F-25"
    }

    fn is_void_after_unclean_election(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::CommittedBatches {
            by,
            partition,
            batches,
        } = observation
        else {
            return Ok(());
        };
        for batch in batches {
            let overlapping = self.0.range(..=(*partition, batch.last)).next_back();
            if let Some((_, existing)) =
                overlapping.filter(|((key, _), existing)| key == partition && batch.base <= existing.last)
                && existing != batch
            {
                return Err(format!(
                    "{by:?} {partition}: {batch:?} where others have {existing:?}"
                ));
            }
            self.0.insert((*partition, batch.base), *batch);
        }
        Ok(())
    }
}
