//! From which level on a record may stand in the log: below it, a node that the cluster admits could not read it.

use super::levels::{METADATA_VERSION, MILLRACE_VERSION, TRANSACTION_VERSION};
use crate::image::Image;
use crate::record::Record;
use crate::security::{HostKind, SecurityImage};

/// A level that something needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequiredLevel {
    /// Of which feature.
    pub feature: &'static str,
    /// From this level on.
    pub level: i16,
    /// What it is, in the plural.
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
const CORDONS: RequiredLevel = required_level("cordons", METADATA_VERSION, 30);
const CIDR_ACLS: RequiredLevel = required_level("ACLs with an address range", METADATA_VERSION, 32);

impl RequiredLevel {
    /// All of them.
    pub const ALL: [Self; 7] = [
        ACLS,
        QUOTAS,
        CREDENTIALS,
        INITIAL_CREDENTIALS,
        DIRECTORY_CORDONS,
        CORDONS,
        CIDR_ACLS,
    ];
    /// Of `cordoned.log.dirs=*` (R4.16).
    pub const FOR_CORDONS: &[Self] = &[CORDONS];
    /// Of cordons that a broker reports.
    pub const FOR_DIRECTORY_CORDONS: &[Self] = &[CORDONS, DIRECTORY_CORDONS];
    /// Of a rule whose host is a range (R4.51).
    pub const FOR_CIDR_ACLS: &[Self] = &[CIDR_ACLS, ACLS];

    /// What a record needs.
    #[must_use]
    pub fn for_record(record: &Record) -> &'static [Self] {
        match record {
            Record::AclAdded(acl) if HostKind::classify(&acl.host) == HostKind::Range => Self::FOR_CIDR_ACLS,
            Record::AclAdded(_) | Record::AclRemoved(_) => &[ACLS],
            Record::QuotaSet { .. } => &[QUOTAS],
            Record::ScramCredentialSet { .. } => &[CREDENTIALS],
            Record::AccessBegun => &[INITIAL_CREDENTIALS],
            Record::DirectoriesCordoned { .. } => Self::FOR_DIRECTORY_CORDONS,
            Record::NoOp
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

    /// Whether a cluster has it.
    #[must_use]
    pub fn is_met(&self, image: &Image) -> bool {
        // Releases wrote the records of level 1 before there was a level. A cluster that has some, or a `transaction.version`,
        // admits no node that is older than they are.
        let is_implied = (self.feature, self.level) == (MILLRACE_VERSION, 1)
            && (0 < image.feature_level(TRANSACTION_VERSION) || image.security != SecurityImage::default());
        self.level <= image.feature_level(self.feature) || is_implied
    }
}
