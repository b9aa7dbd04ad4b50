//! What a record can contradict. Part of what an operator reads when a node stops replaying.

use crate::record::Record;
use ids::{BrokerEpoch, BrokerId, MetadataOffset, PartitionId, PartitionIndex, ProducerId, TopicId};

/// A record that cannot follow from the state before it: the log is damaged, or from another release.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot replay the record at offset {offset}: {kind}: {record:?}")]
pub struct ReplayError {
    /// The record's offset.
    pub offset: MetadataOffset,
    /// The record.
    pub record: Box<Record>,
    /// What it contradicts.
    pub kind: ReplayErrorKind,
}

/// What a record contradicts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayErrorKind {
    /// No such registration.
    #[error("broker {0} is not registered")]
    UnknownBroker(BrokerId),
    /// Names another incarnation than the registered one (R5.70).
    #[error("broker {broker} is registered with epoch {current}, not {given}")]
    BrokerEpochMismatch {
        broker: BrokerId,
        /// Registered.
        current: BrokerEpoch,
        /// In the record.
        given: BrokerEpoch,
    },
    /// A new incarnation must have a higher epoch, and none above its own offset (R1.4).
    #[error("the epoch of broker {broker} cannot change from {current:?} to {given}")]
    BrokerEpochOutOfOrder {
        broker: BrokerId,
        /// Registered, if any.
        current: Option<BrokerEpoch>,
        /// In the record.
        given: BrokerEpoch,
    },
    /// A rule that is there already.
    #[error("the ACL already exists")]
    AclExists,
    /// No such rule.
    #[error("the ACL does not exist")]
    UnknownAcl,
    /// No such topic.
    #[error("topic {0} does not exist")]
    UnknownTopic(TopicId),
    /// Configuration of a topic that does not exist.
    #[error("no topic is named {0}")]
    UnknownTopicName(String),
    /// The id or the name is taken.
    #[error("topic {0} already exists")]
    TopicExists(String),
    /// No such partition.
    #[error("partition {0} does not exist")]
    UnknownPartition(PartitionId),
    /// Indexes are dense.
    #[error("expected partition index {expected}, got {given}")]
    PartitionOutOfOrder {
        /// The next index.
        expected: PartitionIndex,
        /// In the record.
        given: PartitionIndex,
    },
    /// The partition would break a law of partitions.
    #[error("partition {partition} would violate an invariant: {invariant}")]
    InvalidPartition {
        partition: PartitionId,
        /// The law that it would break.
        invariant: &'static str,
    },
    /// Blocks of producer ids only go up (R4.70).
    #[error("producer IDs below {current} are already allocated, so the next ID cannot be {given}")]
    ProducerIdsOutOfOrder {
        /// First that was never given away.
        current: ProducerId,
        /// In the record.
        given: ProducerId,
    },
    /// A feature level that this build cannot run with (R4.89).
    #[error("this release does not support feature {name} at level {level} ({}); {}", describe_supported_range(.name), crate::codec::NEWER_RELEASE_HINT)]
    UnsupportedFeature {
        /// The feature.
        name: String,
        /// Its level.
        level: i16,
    },
}

fn describe_supported_range(name: &str) -> String {
    crate::feature::supported_range(name).map_or("unknown feature".to_owned(), |levels| {
        format!("supported levels: {} to {}", levels.min, levels.max)
    })
}
