//! Errors for records that contradict the image. An operator sees them when a node stops replaying.

use crate::record::Record;
use ids::{BrokerEpoch, BrokerId, MetadataOffset, PartitionId, PartitionIndex, ProducerId, TopicId};

/// A record that cannot be applied to the image, because the log is corrupt or comes from another release.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot replay the record at offset {offset}: {kind}: {record:?}")]
pub struct ReplayError {
    pub offset: MetadataOffset,
    pub record: Box<Record>,
    pub kind: ReplayErrorKind,
}

/// The way in which a record contradicts the image.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayErrorKind {
    #[error("broker {0} is not registered")]
    UnknownBroker(BrokerId),
    #[error("mirror {0:?} does not exist")]
    UnknownMirror(String),
    /// The record names an incarnation other than the registered one (R5.70).
    #[error("broker {broker} is registered with epoch {current}, not {given}")]
    BrokerEpochMismatch {
        broker: BrokerId,
        current: BrokerEpoch,
        given: BrokerEpoch,
    },
    /// A new incarnation needs a higher epoch, which must not exceed the record's offset (R1.4).
    #[error("the epoch of broker {broker} cannot change from {current:?} to {given}")]
    BrokerEpochOutOfOrder {
        broker: BrokerId,
        current: Option<BrokerEpoch>,
        given: BrokerEpoch,
    },
    #[error("the ACL already exists")]
    AclExists,
    #[error("the ACL does not exist")]
    UnknownAcl,
    #[error("topic {0} does not exist")]
    UnknownTopic(TopicId),
    /// Configuration of a topic that does not exist.
    #[error("no topic is named {0}")]
    UnknownTopicName(String),
    /// The ID or the name is already in use.
    #[error("topic {0} already exists")]
    TopicExists(String),
    #[error("partition {0} does not exist")]
    UnknownPartition(PartitionId),
    /// Partition indexes must be dense.
    #[error("expected partition index {expected}, got {given}")]
    PartitionOutOfOrder {
        expected: PartitionIndex,
        given: PartitionIndex,
    },
    /// The record would violate a partition invariant.
    #[error("partition {partition} would violate an invariant: {invariant}")]
    InvalidPartition {
        partition: PartitionId,
        invariant: &'static str,
    },
    /// Producer ID blocks must increase (R4.70).
    #[error("producer IDs below {current} are already allocated, so the next ID cannot be {given}")]
    ProducerIdsOutOfOrder { current: ProducerId, given: ProducerId },
    /// A feature level that this build does not support (R4.89).
    #[error("this release does not support feature {name} at level {level} ({}); {}", describe_supported_range(.name), crate::codec::NEWER_RELEASE_HINT)]
    UnsupportedFeature { name: String, level: i16 },
}

fn describe_supported_range(name: &str) -> String {
    crate::feature::supported_range(name).map_or("unknown feature".to_owned(), |levels| {
        format!("supported levels: {} to {}", levels.min, levels.max)
    })
}
