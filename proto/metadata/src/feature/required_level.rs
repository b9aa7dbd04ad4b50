//! The feature level that each record type requires. Below that level, the cluster may admit nodes that cannot read the
//! record.

use ids::PartitionId;

use super::levels::{METADATA_VERSION, MILLRACE_VERSION, TRANSACTION_VERSION};
use crate::image::Image;
use crate::mirror::MirrorChange;
use crate::record::Record;
use crate::remote_log::RemoteLog;
use crate::security::{HostKind, SecurityImage};
use crate::wal::WalChange;

/// A feature level that a kind of metadata requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequiredLevel {
    pub feature: &'static str,
    /// The minimum level.
    pub level: i16,
    /// The kind of metadata, as a plural noun for messages.
    pub description: &'static str,
}

const fn required_level(description: &'static str, feature: &'static str, level: i16) -> RequiredLevel {
    RequiredLevel {
        feature,
        level,
        description,
    }
}

const ACLS: RequiredLevel = required_level("ACLs", MILLRACE_VERSION, 1);
const QUOTAS: RequiredLevel = required_level("client quotas", MILLRACE_VERSION, 1);
const CREDENTIALS: RequiredLevel = required_level("SCRAM credentials", MILLRACE_VERSION, 1);
const INITIAL_CREDENTIALS: RequiredLevel = required_level(
    "bootstrap markers for initial.scram.credentials",
    MILLRACE_VERSION,
    1,
);
const DIRECTORY_CORDONS: RequiredLevel =
    required_level("cordons of individual log directories", MILLRACE_VERSION, 2);
const ROLLBACKS: RequiredLevel = required_level("records of a metadata rollback", MILLRACE_VERSION, 3);
const RESTARTS: RequiredLevel = required_level("brokers in maintenance mode", MILLRACE_VERSION, 4);
const TIERING: RequiredLevel = required_level("tiered topics", MILLRACE_VERSION, 5);
const DISKLESS: RequiredLevel = required_level("diskless topics", MILLRACE_VERSION, 6);
const MIRRORS: RequiredLevel = required_level("mirrors", MILLRACE_VERSION, 7);
const LAST_KNOWN_ELR: RequiredLevel = required_level("last known ELRs", MILLRACE_VERSION, 8);
const KEPT_PRODUCERS: RequiredLevel =
    required_level("producers of empty diskless partitions", MILLRACE_VERSION, 8);
const MIRROR_HISTORY: RequiredLevel = required_level(
    "promotion offsets, stale partitions and recopied partitions of mirrors",
    MILLRACE_VERSION,
    9,
);
const LOSSES: RequiredLevel = required_level("unacknowledged losses", MILLRACE_VERSION, 10);
const HANDOVERS: RequiredLevel = required_level("handovers of diskless partitions", MILLRACE_VERSION, 11);
const JOURNALS: RequiredLevel = required_level("journals for flush.messages", MILLRACE_VERSION, 12);
const LAZY_LOGS: RequiredLevel = required_level("empty logs without a directory", MILLRACE_VERSION, 12);
const SCHEMAS: RequiredLevel = required_level(
    "the schema registry's topic and schema validation",
    MILLRACE_VERSION,
    13,
);
const BALANCER: RequiredLevel = required_level(
    "moves of the balancer and preferred leader racks",
    MILLRACE_VERSION,
    14,
);
const TOKENS: RequiredLevel = required_level("delegation tokens", MILLRACE_VERSION, 15);
const POLICIES: RequiredLevel = required_level("policies", MILLRACE_VERSION, 15);
const AWAITED_SYNCS: RequiredLevel = required_level(
    "the previous min.insync.replicas of partitions that have no leader yet",
    MILLRACE_VERSION,
    16,
);
const CORDONS: RequiredLevel = required_level("cordons", METADATA_VERSION, 30);
const CIDR_ACLS: RequiredLevel = required_level("ACLs with an address range", METADATA_VERSION, 32);

impl RequiredLevel {
    /// All requirements.
    pub const ALL: [Self; 24] = [
        ACLS,
        QUOTAS,
        CREDENTIALS,
        INITIAL_CREDENTIALS,
        DIRECTORY_CORDONS,
        ROLLBACKS,
        RESTARTS,
        TIERING,
        DISKLESS,
        MIRRORS,
        LAST_KNOWN_ELR,
        KEPT_PRODUCERS,
        MIRROR_HISTORY,
        LOSSES,
        HANDOVERS,
        JOURNALS,
        LAZY_LOGS,
        SCHEMAS,
        BALANCER,
        TOKENS,
        POLICIES,
        AWAITED_SYNCS,
        CORDONS,
        CIDR_ACLS,
    ];
    /// The requirements of `cordoned.log.dirs=*` (R4.16).
    pub const FOR_CORDONS: &[Self] = &[CORDONS];
    /// The requirements of directory cordons that a broker reports.
    pub const FOR_DIRECTORY_CORDONS: &[Self] = &[CORDONS, DIRECTORY_CORDONS];
    /// The requirement of the records that recover from a metadata rollback.
    pub const FOR_ROLLBACKS: Self = ROLLBACKS;
    /// The requirement of restart leases and maintenance mode.
    pub const FOR_RESTARTS: Self = RESTARTS;

    /// The requirement of tiered storage.
    pub const FOR_TIERING: Self = TIERING;
    /// The requirement of diskless topics.
    pub const FOR_DISKLESS: Self = DISKLESS;
    /// The requirement of mirrors.
    pub const FOR_MIRRORS: Self = MIRRORS;
    /// The requirement of the promotion offsets of a mirror, and of its stale and recopied partitions.
    pub const FOR_MIRROR_HISTORY: Self = MIRROR_HISTORY;
    /// The requirement of [`crate::image::Partition::last_known_elr`].
    pub const FOR_LAST_KNOWN_ELR: Self = LAST_KNOWN_ELR;
    /// The requirement of a pointer that keeps its manifest although the remote log has no records.
    pub const FOR_KEPT_PRODUCERS: Self = KEPT_PRODUCERS;
    /// The requirement of the losses that wait for an acknowledgement.
    pub const FOR_LOSSES: Self = LOSSES;
    /// The requirement of planned moves of diskless partitions. Below it, they are elections without preparation.
    pub const FOR_HANDOVERS: Self = HANDOVERS;
    /// The requirement of the journal in a broker's log directory. An older release would not replay it after a power loss.
    pub const FOR_JOURNALS: Self = JOURNALS;
    /// The requirement of logs that get their directory with their first record. An older release would not report them
    /// after a metadata rollback.
    pub const FOR_LAZY_LOGS: Self = LAZY_LOGS;
    /// The requirement of the schema registry's topic configs. An older release would neither protect nor validate a topic.
    pub const FOR_SCHEMAS: Self = SCHEMAS;
    /// The requirement of the balancer, its load reports and its topic config.
    pub const FOR_BALANCER: Self = BALANCER;
    /// The requirement of delegation tokens.
    pub const FOR_TOKENS: Self = TOKENS;
    /// The requirement of policies.
    pub const FOR_POLICIES: Self = POLICIES;
    /// The requirement of [`crate::image::Partition::replicas_to_sync`]. An older release would never report its sync.
    pub const FOR_AWAITED_SYNCS: Self = AWAITED_SYNCS;
    /// The requirements of an ACL whose host is a CIDR range (R4.51).
    pub const FOR_CIDR_ACLS: &[Self] = &[CIDR_ACLS, ACLS];

    /// Returns the requirements of a record.
    #[must_use]
    pub fn for_record(record: &Record) -> &'static [Self] {
        match record {
            Record::AclAdded(acl) if HostKind::classify(&acl.host) == HostKind::Range => Self::FOR_CIDR_ACLS,
            Record::AclAdded(_) | Record::AclRemoved(_) => &[ACLS],
            Record::QuotaSet { .. } => &[QUOTAS],
            Record::ScramCredentialSet { .. } => &[CREDENTIALS],
            Record::AccessBegun => &[INITIAL_CREDENTIALS],
            Record::DirectoriesCordoned { .. } => Self::FOR_DIRECTORY_CORDONS,
            Record::EpochsRaised { .. } | Record::RollbackSet(_) | Record::ElectionDeferred { .. } => {
                &[ROLLBACKS]
            }
            Record::RestartLeaseSet { .. } | Record::MaintenanceSet { .. } => &[RESTARTS],
            Record::MinIsrRetained { .. } => &[AWAITED_SYNCS],
            Record::PartitionChanged(change) if change.releases_min_isr => &[AWAITED_SYNCS],
            Record::PartitionCreated(created) if created.state.retained_min_isr.is_some() => &[AWAITED_SYNCS],
            Record::PartitionChanged(change) if change.last_known_elr.is_some() => &[LAST_KNOWN_ELR],
            Record::PartitionCreated(created) if !created.state.last_known_elr.is_empty() => {
                &[LAST_KNOWN_ELR]
            }
            Record::RemoteLogsChanged(logs) if any_keeps_only_producers(logs) => &[TIERING, KEPT_PRODUCERS],
            Record::RemoteLogsChanged(_) | Record::ObjectStoreSet(_) => &[TIERING],
            Record::WalChanged(WalChange::Handovers(_)) => &[HANDOVERS],
            Record::WalChanged(_) => &[DISKLESS],
            Record::MirrorChanged(
                _,
                MirrorChange::PartitionStale(..)
                | MirrorChange::PartitionRecopied(..)
                | MirrorChange::PromotionRecorded(_),
            ) => &[MIRROR_HISTORY],
            Record::MirrorChanged(..) => &[MIRRORS],
            Record::LossesChanged(_) => &[LOSSES],
            Record::BalancerMoveSet(..) => &[BALANCER],
            Record::DelegationTokenSet(..) => &[TOKENS],
            Record::PolicySet(..) => &[POLICIES],
            Record::NoOp
            | Record::TermsListed(_)
            | Record::DeletedTopicsListed(_)
            | Record::BrokerRegistered(_)
            | Record::BrokerRegistrationChanged(_)
            | Record::BrokerUnregistered { .. }
            | Record::TopicCreated { .. }
            | Record::TopicDeleted { .. }
            | Record::PartitionCreated(_)
            | Record::PartitionChanged(_)
            | Record::ConfigChanged { .. }
            | Record::FeatureLevelSet { .. }
            | Record::ProducerIdsAllocated { .. }
            | Record::EligibleReplicasCleared { .. } => &[],
        }
    }

    /// Returns true if the record finalises a level that meets this requirement.
    #[must_use]
    pub fn is_finalised_by(&self, record: &Record) -> bool {
        matches!(record, Record::FeatureLevelSet { name, level } if name == self.feature && self.level <= *level)
    }

    /// Returns true if the cluster meets this requirement.
    #[must_use]
    pub fn is_met(&self, image: &Image) -> bool {
        // Some releases wrote level 1 records before the level existed. A cluster that has such records, or a
        // `transaction.version`, admits no older node.
        let is_implied = (self.feature, self.level) == (MILLRACE_VERSION, 1)
            && (image.feature_level(TRANSACTION_VERSION) > 0 || image.security != SecurityImage::default());
        self.level <= image.feature_level(self.feature) || is_implied
    }
}

fn any_keeps_only_producers(logs: &[(PartitionId, Option<RemoteLog>)]) -> bool {
    let mut pointers = logs.iter().filter_map(|(_, log)| log.as_ref());
    pointers.any(RemoteLog::keeps_only_producers)
}
