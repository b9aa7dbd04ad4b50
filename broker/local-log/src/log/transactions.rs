//! Queries of a log's producers and transactions, and the issuing of verification guards.
//!
//! This module must not write. Records and markers use the normal append path.

use host::WallMs;
use wire::batch::BatchHeader;

use super::Log;
use crate::producer_state::{ProducerStateEntry, TxnProducer, VerificationStatus};
use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{LeaderEpoch, Offset, ProducerId};

/// The state of a producer in a log (D-3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    /// The sequence number of its last record in this epoch.
    pub last_sequence: Option<i32>,
    /// The max timestamp of its last batch or marker.
    pub last_timestamp: i64,
    /// The coordinator epoch of its last marker.
    pub coordinator_epoch: Option<CoordinatorEpoch>,
    /// The first offset of its open transaction.
    pub txn_first_offset: Option<Offset>,
}

impl ActiveProducer {
    fn from_entry((id, producer): (ProducerId, &ProducerStateEntry)) -> ActiveProducer {
        ActiveProducer {
            id,
            epoch: producer.epoch,
            last_sequence: producer.batches.back().map(|batch| batch.last_sequence),
            last_timestamp: producer.last_timestamp,
            coordinator_epoch: producer.coordinator_epoch,
            txn_first_offset: producer.txn_first_offset,
        }
    }
}

impl Log {
    /// Returns the verification guard for a producer's appends in this leader epoch (T-20). Call it before querying the
    /// coordinator.
    pub fn start_verification(
        &mut self,
        txn_producer: TxnProducer,
        leader_epoch: LeaderEpoch,
        now: WallMs,
    ) -> VerificationStatus {
        self.guards
            .issue(&self.producers, txn_producer, leader_epoch, now)
    }

    /// Returns all producers that the log has state for.
    pub fn active_producers(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers.iter().map(ActiveProducer::from_entry)
    }

    /// Returns the producers with an open transaction, starting with the one that blocks the last stable offset.
    pub fn open_transactions(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers
            .with_open_transaction()
            .map(ActiveProducer::from_entry)
    }

    /// Returns the first offset of the oldest open transaction.
    pub fn oldest_open_transaction(&self) -> Option<Offset> {
        self.open_transactions().next()?.txn_first_offset
    }

    /// Returns true if the log has state for this producer.
    pub fn has_producer(&self, id: ProducerId) -> bool {
        self.producers.contains(id)
    }

    /// Returns the sequence with which the producer of a batch would continue, if the log remembers it from before its state
    /// expired.
    pub fn sequence_after_expiry(&self, header: &BatchHeader) -> Option<i32> {
        self.producers.sequence_after_expiry(header)
    }

    /// Returns the number of producers that the log has state for.
    pub fn producer_count(&self) -> usize {
        self.producers.len()
    }
}
