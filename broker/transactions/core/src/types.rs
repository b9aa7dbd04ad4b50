//! Identifier and version types of the transaction coordinator.

use coordinator_shard::{TopicName, name};
use ids::{LeaderEpoch, ProducerId};
use metadata::feature::TRANSACTION_VERSION;
use metadata::image::Image;

name!(
    /// A `transactional.id`. It identifies a producer across restarts, and lets it fence its predecessor.
    TransactionalId
);

/// A partition of a transaction, identified by topic name.
pub type TopicPartition = (TopicName, i32);

/// One incarnation of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProducerIdAndEpoch {
    pub id: ProducerId,
    pub epoch: i16,
}

impl ProducerIdAndEpoch {
    /// Returns true if no higher epoch can be assigned. The last epoch is reserved for the markers that fence this one
    /// (T-26).
    pub(super) fn is_epoch_exhausted(self) -> bool {
        self.epoch >= i16::MAX - 1
    }

    pub(super) fn bumped(self) -> Self {
        Self {
            epoch: self.epoch.saturating_add(1),
            ..self
        }
    }
}

/// The result of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "TransactionResult")]
pub enum TxnResult {
    Commit,
    Abort,
}

impl TxnResult {
    /// Converts the `committed` flag of the wire format.
    #[must_use]
    pub fn from_committed(commits: bool) -> Self {
        if commits { Self::Commit } else { Self::Abort }
    }
}

/// A level of `transaction.version`: the cluster's, or the one that a request's version implies (T-32).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionVersion {
    /// Producers add their partitions themselves, and keep their epoch.
    #[default]
    Zero,
    /// Like `Zero`, and records have tagged fields.
    One,
    /// Leaders add partitions, and each transaction has an epoch of its own.
    Two,
}

impl TransactionVersion {
    /// Converts a feature level.
    #[must_use]
    pub fn from_level(level: i16) -> Self {
        match level {
            ..=0 => Self::Zero,
            1 => Self::One,
            2.. => Self::Two,
        }
    }

    /// Returns the cluster's finalized level.
    #[must_use]
    pub fn finalized(image: &Image) -> Self {
        Self::from_level(image.feature_level(TRANSACTION_VERSION))
    }

    /// Returns the feature level.
    #[must_use]
    pub fn level(self) -> i8 {
        self as i8
    }
}

/// The marker that ends a transaction in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnMarker {
    /// The producer, with its epoch after the transaction.
    pub producer: ProducerIdAndEpoch,
    pub txn_result: TxnResult,
    /// The leader epoch of the coordinator.
    pub coordinator_epoch: LeaderEpoch,
    /// Selects how the partition validates the producer epoch (T-27).
    pub version: TransactionVersion,
}

/// The verification guard that a partition's log issued before the coordinator was queried. The append must present it
/// (T-20).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerificationToken(pub u64);
