//! Names and numbers that transactions are made of.

use ids::{LeaderEpoch, ProducerId};
use metadata::feature::TRANSACTION_VERSION;
use metadata::image::Image;

use crate::shard::{TopicName, name};

name!(
    /// The name under which a producer comes back, and by which it fences the one before it.
    TransactionalId
);

/// A partition as a transaction knows it: by name.
pub type TopicPartition = (TopicName, i32);

/// One incarnation of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProducerIdAndEpoch {
    /// Its id.
    pub id: ProducerId,
    /// Its epoch.
    pub epoch: i16,
}

impl ProducerIdAndEpoch {
    /// No producer is given a higher epoch: the last one is left for the markers that fence this one (T-26).
    pub(super) fn is_epoch_exhausted(self) -> bool {
        i16::MAX - 1 <= self.epoch
    }

    pub(super) fn bumped(self) -> Self {
        Self {
            epoch: self.epoch.saturating_add(1),
            ..self
        }
    }
}

/// How a transaction ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "TransactionResult")]
pub enum TxnResult {
    /// All of it counts.
    Commit,
    /// None of it does.
    Abort,
}

impl TxnResult {
    /// As the wire says it.
    #[must_use]
    pub fn from_committed(commits: bool) -> Self {
        if commits { Self::Commit } else { Self::Abort }
    }
}

/// A level of `transaction.version`: of the cluster, or the one that a request's version stands for (T-32).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionVersion {
    /// Producers add their partitions themselves, and keep their epoch.
    #[default]
    Zero,
    /// The same, and records have tagged fields.
    One,
    /// Leaders add partitions, and each transaction has an epoch of its own.
    Two,
}

impl TransactionVersion {
    /// By its number.
    #[must_use]
    pub fn from_level(level: i16) -> Self {
        match level {
            ..=0 => Self::Zero,
            1 => Self::One,
            2.. => Self::Two,
        }
    }

    /// What a cluster has finalised.
    #[must_use]
    pub fn finalized(image: &Image) -> Self {
        Self::from_level(image.feature_level(TRANSACTION_VERSION))
    }

    /// Its number.
    #[must_use]
    pub fn level(self) -> i8 {
        self as i8
    }
}

/// What ends a transaction in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnMarker {
    /// Whose, with the epoch that it has afterwards.
    pub producer: ProducerIdAndEpoch,
    pub txn_result: TxnResult,
    /// The leadership under which its coordinator serves.
    pub coordinator_epoch: LeaderEpoch,
    /// By which rule a partition judges its epoch (T-27).
    pub version: TransactionVersion,
}

/// What a partition's log gave before a coordinator was asked, and wants to see at the append (T-20).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerificationToken(pub u64);
