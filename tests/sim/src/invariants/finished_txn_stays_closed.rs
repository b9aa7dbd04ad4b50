//! A finished transaction never reopens: no replica counts a transaction as open whose marker is below its high watermark,
//! even after retention and compaction have removed the transaction's records and its marker.

use std::collections::BTreeSet;

use ids::{BrokerId, Offset, PartitionId, ProducerId};

use super::Invariant;
use crate::observation::Observation;

/// Tracks every committed marker.
#[derive(Default)]
pub struct FinishedTxnStaysClosed {
    markers: BTreeSet<(PartitionId, ProducerId, Offset)>,
    /// These brokers may be unable to read a marker.
    corrupted: BTreeSet<BrokerId>,
}

impl Invariant for FinishedTxnStaysClosed {
    fn name(&self) -> &'static str {
        "a finished transaction stays closed"
    }

    fn source(&self) -> &'static str {
        "L-21, F-7"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match *observation {
            Observation::CommittedTxnBatches {
                partition,
                ref batches,
            } => {
                let markers = batches.iter().filter(|batch| batch.is_marker);
                self.markers
                    .extend(markers.map(|marker| (partition, marker.producer, marker.offset)));
            }
            // After an unclean election, a mirror gets a lost marker again only if its source still has it.
            Observation::BecameLeader {
                partition: led,
                log_end,
                ..
            } => {
                self.markers.retain(|(partition, producer, offset)| {
                    *partition != led || !producer.is_mirrored() || *offset < log_end
                });
            }
            Observation::BitRot { broker } => self.corrupted.extend([broker]),
            Observation::DiskReplaced { broker } | Observation::DamageGone { broker } => {
                self.corrupted.retain(|corrupted| *corrupted != broker)
            }
            Observation::TransactionOpen {
                by,
                partition,
                producer,
                first_offset,
                high_watermark,
            } if first_offset < high_watermark && !self.corrupted.contains(&by.broker) => {
                let since = (partition, producer, first_offset)..(partition, producer, high_watermark);
                if let Some((.., marker)) = self.markers.range(since).next() {
                    return Err(format!(
                        "{by:?} {partition}: the transaction of producer {producer} at {first_offset} is open, although it ended at {marker}"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
