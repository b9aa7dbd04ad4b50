//! A record as it is stored: which one, in which shape, and its fields as bytes.

use bytes::Bytes;

/// The version that every record type has today.
pub(super) const VERSION: u32 = 1;

/// What kind of record a number on disk stands for. Where Kafka has the same record, the number is Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordType {
    BrokerRegistered = 0,
    BrokerUnregistered = 1,
    TopicCreated = 2,
    PartitionCreated = 3,
    ConfigChanged = 4,
    PartitionChanged = 5,
    TopicDeleted = 9,
    ScramCredentialSet = 11,
    FeatureLevelSet = 12,
    QuotaSet = 14,
    ProducerIdsAllocated = 15,
    BrokerRegistrationChanged = 17,
    AclAdded = 18,
    AclRemoved = 19,
    NoOp = 20,
    EligibleReplicasCleared = 28,
    /// Kafka begins a cluster with a snapshot, and needs none.
    AccessBegun = 1000,
    /// Kafka has it in the records of registrations.
    DirectoriesCordoned = 1001,
}

impl RecordType {
    pub const ALL: [Self; 18] = [
        Self::BrokerRegistered,
        Self::BrokerUnregistered,
        Self::TopicCreated,
        Self::PartitionCreated,
        Self::ConfigChanged,
        Self::PartitionChanged,
        Self::TopicDeleted,
        Self::FeatureLevelSet,
        Self::ProducerIdsAllocated,
        Self::BrokerRegistrationChanged,
        Self::NoOp,
        Self::EligibleReplicasCleared,
        Self::AclAdded,
        Self::AclRemoved,
        Self::QuotaSet,
        Self::ScramCredentialSet,
        Self::AccessBegun,
        Self::DirectoriesCordoned,
    ];

    pub fn number(self) -> u32 {
        self as u32
    }

    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.number() == number)
    }
}

/// A record as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ApiMessageAndVersion")]
pub struct EncodedRecord {
    /// Which record it is.
    pub record_type: u32,
    /// In which shape; a published (type, version) keeps its meaning for ever.
    pub version: u32,
    /// The fields.
    pub bytes: Bytes,
}
