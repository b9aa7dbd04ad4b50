//! The typed record of a transactional ID. The shell encodes it in Kafka's format.

use std::collections::BTreeSet;

use ids::ProducerId;

use super::types::{ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnResult};

/// The timeout of a transaction that an external coordinator ends. It never expires, because its commit may have been
/// promised (T-30).
pub const NEVER_TIMES_OUT: i32 = i32::MAX;

/// One record of a partition of `__transaction_state`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub id: TransactionalId,
    /// `None` is a tombstone.
    pub value: Option<TransactionMetadata>,
    /// The cluster's `transaction.version`, which selects the record format (T-32).
    pub txn_version: TransactionVersion,
}

/// The state of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TransactionState")]
pub enum TxnState {
    /// No transaction has started in this epoch.
    Empty,
    Ongoing,
    /// The result is decided, and markers are being written.
    Prepare(TxnResult),
    /// All markers are written.
    Complete(TxnResult),
}

impl TxnState {
    /// All states, in the order of their codes in a record.
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::Prepare(TxnResult::Commit),
        Self::Prepare(TxnResult::Abort),
        Self::Complete(TxnResult::Commit),
        Self::Complete(TxnResult::Abort),
    ];

    /// Returns Kafka's name for the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::Prepare(TxnResult::Commit) => "PrepareCommit",
            Self::Prepare(TxnResult::Abort) => "PrepareAbort",
            Self::Complete(TxnResult::Commit) => "CompleteCommit",
            Self::Complete(TxnResult::Abort) => "CompleteAbort",
        }
    }
}

/// Whose epoch the current one is, after a bump that no EndTxn request has caused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EpochBump {
    /// The state and the version tell. Records of Kafka and of earlier releases always have this value.
    #[default]
    Unspecified,
    /// The producer of the previous epoch has asked for the bump, or has timed out. It may continue (T-15, KIP-588).
    SameProducer,
    /// A new producer has aborted the transaction of the previous epoch.
    NewProducer,
}

/// The producer and the latest transaction of a transactional ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionMetadata {
    /// The current producer. While markers are being written, the ID and epoch that they carry.
    pub producer: ProducerIdAndEpoch,
    /// The previous producer ID, whose epochs were exhausted.
    pub previous_producer_id: Option<ProducerId>,
    /// The producer ID that takes over once the markers are written (T-26).
    pub next_producer_id: Option<ProducerId>,
    pub last_bump: EpochBump,
    /// The transaction timeout.
    pub timeout_ms: i32,
    pub state: TxnState,
    /// The partitions that need a marker.
    pub partitions: BTreeSet<TopicPartition>,
    /// The start time of the transaction, in ms since 1970.
    pub started_ms: Option<i64>,
    /// The time of the last update, in ms since 1970.
    pub updated_ms: i64,
    /// The version of the last request that added to the transaction or ended it.
    pub version: TransactionVersion,
}

impl TransactionMetadata {
    /// Returns the producer ID and epoch that apply once the markers are written.
    pub(super) fn next_producer(&self) -> ProducerIdAndEpoch {
        self.next_producer_id
            .map_or(self.producer, |id| ProducerIdAndEpoch { id, epoch: 0 })
    }

    /// Returns true if `given` is the producer before the last epoch bump, as sent by a client that missed that bump
    /// (T-24).
    pub(super) fn is_previous_epoch(&self, given: ProducerIdAndEpoch) -> bool {
        let was_replaced = self.previous_producer_id == Some(given.id)
            && given.is_epoch_exhausted()
            && self.producer.epoch == 0;
        was_replaced || (given != self.producer && given.bumped() == self.producer)
    }
}
