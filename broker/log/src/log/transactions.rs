//! What a log tells of its producers and their transactions, and the guards that it gives them.
//!
//! Must not: write. Records and markers are appended like everything else.

use host::WallMs;

use super::Log;
use crate::producer_state::{ProducerStateEntry, TxnProducer, VerificationStatus};
use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{LeaderEpoch, Offset, ProducerId};

/// A producer as a log remembers it (D-3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    pub id: ProducerId,
    /// Its newest epoch.
    pub epoch: ProducerEpoch,
    /// Of its last record in that epoch.
    pub last_sequence: Option<i32>,
    /// The largest time of its last batch or marker.
    pub last_timestamp: i64,
    /// Of its last marker.
    pub coordinator_epoch: Option<CoordinatorEpoch>,
    /// First record of the transaction that is open.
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
    /// The guard with which a producer's records are appended under this leadership (T-20). It is taken before a coordinator
    /// is asked.
    pub fn start_verification(
        &mut self,
        txn_producer: TxnProducer,
        leader_epoch: LeaderEpoch,
        now: WallMs,
    ) -> VerificationStatus {
        self.guards
            .issue(&self.producers, txn_producer, leader_epoch, now)
    }

    /// All producers that are remembered.
    pub fn active_producers(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers.iter().map(ActiveProducer::from_entry)
    }

    /// Those with an open transaction, the one that holds readers up first.
    pub fn open_transactions(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers
            .with_open_transaction()
            .map(ActiveProducer::from_entry)
    }

    /// How many producers are remembered.
    pub fn producer_count(&self) -> usize {
        self.producers.len()
    }
}
