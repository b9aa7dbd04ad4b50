//! A replica deletes a record above its log start offset only after the copy of that record is committed.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};

use super::Invariant;
use crate::observation::Observation;
use crate::store::TieringEvent;

/// Tracks the highest remote end or log start offset of each partition.
#[derive(Default)]
pub struct LocalDeletionIsCopied(BTreeMap<PartitionId, Offset>);

impl Invariant for LocalDeletionIsCopied {
    fn name(&self) -> &'static str {
        "only copied segments are deleted locally"
    }

    fn source(&self) -> &'static str {
        "tiered-storage.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::Committed { image, .. } => {
                for (id, log) in &image.remote.logs {
                    let end = self.0.entry(*id).or_default();
                    *end = log.end.max(*end);
                }
            }
            Observation::Tiering(TieringEvent::StartMoved {
                broker,
                partition,
                log_start,
                local_start,
            }) => {
                // A restart can lose a log start offset that was above the remote end.
                let end = self.0.entry(*partition).or_default();
                *end = (*log_start).max(*end);
                if *end < *local_start {
                    return Err(format!(
                        "broker {broker} has deleted {partition} up to {local_start}, and only {end} is copied or expired"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
