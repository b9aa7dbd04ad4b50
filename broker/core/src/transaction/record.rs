//! What is known of a transactional id, as a typed record: the shell writes it in Kafka's format.

use std::collections::BTreeSet;

use ids::ProducerId;

use super::types::{ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnResult};

/// The timeout of a transaction that an external coordinator ends: it may have been promised to commit (T-30).
pub const NEVER_TIMES_OUT: i32 = i32::MAX;

/// One record of a partition of `__transaction_state`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub id: TransactionalId,
    /// All that is known of it; `None` is a tombstone.
    pub value: Option<TransactionMetadata>,
    /// The cluster's level, which says how it is written (T-32).
    pub txn_version: TransactionVersion,
}

/// How far a transaction is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TransactionState")]
pub enum TxnState {
    /// None was begun in this epoch.
    Empty,
    /// It has begun.
    Ongoing,
    /// It is decided; its markers are being written.
    Prepare(TxnResult),
    /// It is over.
    Complete(TxnResult),
}

impl TxnState {
    /// In the order of their numbers in a record.
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::Prepare(TxnResult::Commit),
        Self::Prepare(TxnResult::Abort),
        Self::Complete(TxnResult::Commit),
        Self::Complete(TxnResult::Abort),
    ];

    /// Kafka's name.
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

/// A transactional id's producer, and its latest transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionMetadata {
    /// Who may go on; while markers are written, what they carry.
    pub producer: ProducerIdAndEpoch,
    /// The id whose epochs ran out.
    pub previous_producer_id: Option<ProducerId>,
    /// The id that takes its place when the markers are written (T-26).
    pub next_producer_id: Option<ProducerId>,
    /// The epoch that a producer named when it asked for this one (T-15). No record holds it.
    pub last_epoch: Option<i16>,
    /// How long a transaction may be open.
    pub timeout_ms: i32,
    /// How far it is.
    pub state: TxnState,
    /// Where it needs a marker.
    pub partitions: BTreeSet<TopicPartition>,
    /// When it began, in ms since 1970.
    pub started_ms: Option<i64>,
    /// When this was decided, in ms since 1970.
    pub updated_ms: i64,
    /// Of the last request that added to it or ended it.
    pub version: TransactionVersion,
}

impl TransactionMetadata {
    /// Who goes on when the markers are written.
    pub(super) fn next_producer(&self) -> ProducerIdAndEpoch {
        self.next_producer_id
            .map_or(self.producer, |id| ProducerIdAndEpoch { id, epoch: 0 })
    }

    /// Whether this is who the producer was one step ago: one that has not heard of that step (T-24).
    pub(super) fn is_previous_epoch(&self, given: ProducerIdAndEpoch) -> bool {
        let was_replaced = self.previous_producer_id == Some(given.id)
            && given.is_epoch_exhausted()
            && self.producer.epoch == 0;
        was_replaced || (given != self.producer && given.bumped() == self.producer)
    }
}
