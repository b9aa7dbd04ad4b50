//! The stored form of a record: type, version and encoded fields.

use bytes::Bytes;

/// The current version of every record type.
pub(super) const VERSION: u32 = 1;

/// The stored number of each record type. If Kafka has the same record, the number is Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordType {
    BrokerRegistered = 0,
    BrokerUnregistered = 1,
    TopicCreated = 2,
    PartitionCreated = 3,
    ConfigChanged = 4,
    PartitionChanged = 5,
    TopicDeleted = 9,
    DelegationTokenSet = 10,
    ScramCredentialSet = 11,
    FeatureLevelSet = 12,
    QuotaSet = 14,
    ProducerIdsAllocated = 15,
    BrokerRegistrationChanged = 17,
    AclAdded = 18,
    AclRemoved = 19,
    NoOp = 20,
    EligibleReplicasCleared = 28,
    /// Kafka has no such record, because it bootstraps a cluster from a snapshot.
    AccessBegun = 1000,
    /// Kafka stores this in its broker registration records.
    DirectoriesCordoned = 1001,
    /// Kafka cannot recover from a metadata rollback, and has neither this record nor the next two.
    EpochsRaised = 1002,
    RollbackSet = 1003,
    ElectionDeferred = 1004,
    RestartLeaseSet = 1005,
    MaintenanceSet = 1006,
    /// Kafka keeps the state of tiered storage in a topic.
    RemoteLogsChanged = 1007,
    ObjectStoreSet = 1008,
    WalChanged = 1009,
    MirrorChanged = 1010,
    LossesChanged = 1011,
    BalancerMoveSet = 1012,
    PolicySet = 1013,
    MinIsrRetained = 1014,
}

impl RecordType {
    pub const ALL: [Self; 32] = [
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
        Self::EpochsRaised,
        Self::RollbackSet,
        Self::ElectionDeferred,
        Self::RestartLeaseSet,
        Self::MaintenanceSet,
        Self::RemoteLogsChanged,
        Self::ObjectStoreSet,
        Self::WalChanged,
        Self::MirrorChanged,
        Self::LossesChanged,
        Self::BalancerMoveSet,
        Self::DelegationTokenSet,
        Self::PolicySet,
        Self::MinIsrRetained,
    ];

    /// Returns the stored number of this type.
    pub fn number(self) -> u32 {
        self as u32
    }

    /// Returns the type with this stored number, if it is known.
    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.number() == number)
    }
}

/// A record in its stored form.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ApiMessageAndVersion")]
pub struct EncodedRecord {
    pub record_type: u32,
    /// A released (type, version) pair never changes its meaning.
    pub version: u32,
    pub bytes: Bytes,
}
