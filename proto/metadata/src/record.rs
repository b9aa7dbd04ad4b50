//! The records of the metadata log. They are named in the past tense, because they record decisions and not requests.
//!
//! This module has only the types. [`crate::codec`] encodes records, and [`crate::replay`] applies them.

use std::sync::Arc;

use crate::balancer::BalancerMove;
use crate::loss::{Loss, LossScope};
use crate::mirror::MirrorChange;
use crate::partition::Partition;
use crate::remote_log::{AttachedStore, COMMIT_CHANGES_MAX, RemoteLog};
use crate::restart::{ClusterNode, RestartLease};
use crate::rollback::{Counters, ReportedLogs, Rollback, TermHistory};
use crate::security::{Acl, DelegationToken, QuotaEntity, QuotaKey, Rate, ScramCredential, ScramMechanism};
pub use crate::security_protocol::SecurityProtocol;
use crate::topic_policy::Policy;
use crate::wal::WalChange;
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, MetadataOffset, PartitionId, PartitionIndex,
    ProducerId, TopicId,
};

pub use crate::partition::LeaderRecovery;

/// A record of the metadata log. A released (type, version) pair never changes its meaning; a change needs a new
/// version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// A record without effect that shows that the log advances (`metadata.max.idle.interval.ms`).
    NoOp,
    /// A broker process registered, or registered again (R1.3, R1.5).
    BrokerRegistered(BrokerRegistered),
    /// A registration changed in place: fenced, unfenced, shutting down, directories (R5.70).
    BrokerRegistrationChanged(BrokerRegistrationChanged),
    /// A registration was removed by an operator (R1.40).
    BrokerUnregistered {
        broker: BrokerId,
        /// The incarnation that was removed.
        epoch: BrokerEpoch,
    },
    /// A topic was created; its partitions follow in the same batch.
    TopicCreated {
        topic: TopicId,
        /// Its name, valid by R2.3.
        name: String,
    },
    /// A topic was deleted with its partitions and configs (R2.43).
    TopicDeleted { topic: TopicId },
    /// A partition was created.
    PartitionCreated(PartitionCreated),
    /// A partition changed; adds one to its partition epoch (R3.1).
    PartitionChanged(PartitionChanged),
    /// One configuration value was set or removed.
    ConfigChanged {
        resource: ConfigResource,
        key: String,
        /// The text as given; `None` removes the key.
        value: Option<String>,
    },
    /// A feature was finalized at a level. Level 0 disables it (R4.83).
    FeatureLevelSet {
        /// Kafka's feature name.
        name: String,
        level: i16,
    },
    /// A block of producer IDs was allocated. IDs below `next` are never allocated again (R4.70).
    ProducerIdsAllocated {
        broker: BrokerId,
        broker_epoch: BrokerEpoch,
        /// First id of the next block.
        next: ProducerId,
    },
    /// The ELR of one or all topics was cleared (R3.34), except in partitions with an empty ISR or a retained
    /// `min.insync.replicas`.
    EligibleReplicasCleared {
        /// `None` means all topics.
        topic: Option<TopicId>,
    },
    /// `min.insync.replicas` is about to be lowered. Each partition that has a higher value in force retains it in
    /// [`Partition::retained_min_isr`].
    MinIsrRetained {
        /// `None` means all topics without a value of their own.
        topic: Option<TopicId>,
        lowered_to: u32,
    },
    /// An ACL was added (R4.51).
    AclAdded(Acl),
    /// An ACL was removed (R4.52).
    AclRemoved(Acl),
    /// A quota was set or removed (R4.32).
    QuotaSet {
        entity: QuotaEntity,
        key: QuotaKey,
        /// `None` removes the quota.
        rate: Option<Rate>,
    },
    /// A SCRAM credential was set or removed (R4.40).
    ScramCredentialSet {
        user: String,
        mechanism: ScramMechanism,
        /// `None` removes the credential.
        credential: Option<ScramCredential>,
    },
    /// The initial SCRAM credentials were written. This happens once per cluster.
    AccessBegun,
    /// The complete set of a broker's cordoned log directories, which get no new replicas (R3.83). It persists across
    /// restarts.
    DirectoriesCordoned {
        broker: BrokerId,
        /// Sorted.
        directories: Vec<DirectoryId>,
    },
    /// The term history. Only snapshots contain it; replay derives it from the batches.
    TermsListed(TermHistory),
    /// Some of [`crate::rollback::RollbackImage::deleted_topics`]. Only snapshots contain it.
    DeletedTopicsListed(Vec<TopicId>),
    /// The metadata was rolled back, and every counter continues at its value in `to`, the metadata offset included.
    EpochsRaised {
        to: Counters,
        /// The brokers whose state is from before the rollback. They are fenced and leave every ISR and ELR, and the
        /// election is deferred in partitions that depend only on them.
        distrusted: Vec<BrokerId>,
    },
    /// The state of the most recent rollback was set or removed.
    RollbackSet(Option<Rollback>),
    /// The logs reported so far for a partition whose election is deferred after a rollback.
    ElectionDeferred {
        partition: PartitionId,
        logs: ReportedLogs,
    },
    /// A restart lease was granted or renewed, or else released.
    RestartLeaseSet {
        node: ClusterNode,
        lease: Option<RestartLease>,
    },
    /// A broker entered or left maintenance mode.
    MaintenanceSet { broker: BrokerId, is_on: bool },
    /// The pointers to remote logs were set or removed.
    RemoteLogsChanged(Vec<(PartitionId, Option<RemoteLog>)>),
    /// The object store was attached, received a newer metadata copy, or was detached.
    ObjectStoreSet(Option<AttachedStore>),
    /// The state of the write-ahead logs changed.
    WalChanged(WalChange),
    /// The mirror with this name changed.
    MirrorChanged(String, MirrorChange),
    /// Losses were recorded, or else acknowledged.
    LossesChanged(Vec<(LossScope, Option<Loss>)>),
    /// The balancer started a move or changed its throttle, or else no longer owns it.
    BalancerMoveSet(PartitionId, Option<BalancerMove>),
    /// The delegation token with this ID was created or got another expiry time, or else was removed.
    DelegationTokenSet(String, Option<Arc<DelegationToken>>),
    /// The policy with this name was set or removed.
    PolicySet(String, Option<Arc<Policy>>),
}

/// A network address under a listener name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Listener name, upper case as configured (`PLAINTEXT`).
    pub listener: String,
    /// Advertised host.
    pub host: String,
    /// Advertised port.
    pub port: u16,
    pub security: SecurityProtocol,
}

/// An inclusive range of supported feature levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "VersionRange")]
pub struct LevelRange {
    pub min: i16,
    pub max: i16,
}

/// The complete state of a broker registration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "RegisterBrokerRecord")]
pub struct BrokerRegistered {
    pub broker: BrokerId,
    /// The epoch is kept when the same incarnation registers again (R1.5).
    pub epoch: BrokerEpoch,
    /// The offset at which this incarnation registered. Snapshots set it; `None` means this record's own offset.
    pub registered_at: Option<MetadataOffset>,
    pub incarnation: IncarnationId,
    /// One endpoint per listener.
    pub endpoints: Vec<Endpoint>,
    /// The supported feature levels, sorted by name.
    pub features: Vec<(String, LevelRange)>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `min.insync.replicas` in the broker's static configuration; `None` if an older release did not record it.
    pub static_min_isr: Option<u32>,
    /// The broker is configured for tiered storage.
    pub has_object_store: bool,
    /// `log.dirs.ephemeral`: the broker hosts only diskless partitions.
    pub is_ephemeral: bool,
    /// The log directories that are online.
    pub directories: Vec<DirectoryId>,
    /// New incarnations start fenced (R1.3).
    pub fenced: bool,
    /// Set while a controlled shutdown runs.
    pub in_controlled_shutdown: bool,
}

/// A change to a broker registration. A field of `None` is unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerRegistrationChangeRecord")]
pub struct BrokerRegistrationChanged {
    pub broker: BrokerId,
    /// Must be the current epoch; otherwise the log is corrupt (R5.70).
    pub epoch: BrokerEpoch,
    pub fenced: Option<bool>,
    pub in_controlled_shutdown: Option<bool>,
    /// The log directories that are now online.
    pub directories: Option<Vec<DirectoryId>>,
}

/// A new partition or, in a snapshot, the current state of an existing one.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "PartitionRecord")]
pub struct PartitionCreated {
    pub partition: PartitionId,
    /// A new partition has both epochs at 0 and an empty ELR (R2.5).
    pub state: Partition,
}

/// A change to a partition. A field of `None` is unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "PartitionChangeRecord")]
pub struct PartitionChanged {
    pub partition: PartitionId,
    /// The ISR. Without the ELR, it becomes empty only after its last member has crashed (R3.17).
    pub isr: Option<Vec<BrokerId>>,
    /// `Some` increments the leader epoch, even if the leader stays the same (R3.2).
    pub leader: Option<LeaderChange>,
    /// The eligible leader replicas (R3.30).
    pub elr: Option<Vec<BrokerId>>,
    /// See [`Partition::last_known_elr`].
    pub last_known_elr: Option<Vec<BrokerId>>,
    /// The last known leader, kept while there is none (R3.16).
    pub last_known_leader: Option<Option<BrokerId>>,
    pub replicas: Option<Vec<BrokerId>>,
    /// The replicas' directories. Set together with `replicas`, or alone when a directory is assigned.
    pub directories: Option<Vec<DirectoryId>>,
    /// Replicas being added by a reassignment.
    pub adding_replicas: Option<Vec<BrokerId>>,
    /// Replicas being removed by a reassignment.
    pub removing_replicas: Option<Vec<BrokerId>>,
    pub recovery: Option<LeaderRecovery>,
    /// Clears [`Partition::retained_min_isr`].
    pub releases_min_isr: bool,
}

impl PartitionChanged {
    /// Creates an empty change.
    #[must_use]
    pub fn new(partition: PartitionId) -> Self {
        Self {
            partition,
            isr: None,
            leader: None,
            elr: None,
            last_known_elr: None,
            last_known_leader: None,
            replicas: None,
            directories: None,
            adding_replicas: None,
            removing_replicas: None,
            recovery: None,
            releases_min_isr: false,
        }
    }

    /// Returns true if no field is set. Such a record is never written (R3.10).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::new(self.partition)
    }
}

/// The new leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderChange {
    To(BrokerId),
    /// No leader, because no replica is eligible (R1.26).
    Nobody,
}

/// The resource to which a configuration value belongs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigResource {
    /// A topic, by name. Its values are deleted with it.
    Topic(String),
    /// One broker.
    Broker(BrokerId),
    /// The default for all brokers.
    ClusterDefault,
    Group(String),
    /// A client metrics subscription.
    ClientMetrics(String),
}

/// A partition, identified by topic name and index.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicPartition {
    pub topic: String,
    pub partition: PartitionIndex,
}

/// Returns the records that set or remove these losses.
#[must_use]
pub fn loss_records(changes: impl IntoIterator<Item = (LossScope, Option<Loss>)>) -> Vec<Record> {
    let changes: Vec<_> = changes.into_iter().collect();
    changes
        .chunks(COMMIT_CHANGES_MAX)
        .map(|chunk| Record::LossesChanged(chunk.to_vec()))
        .collect()
}
