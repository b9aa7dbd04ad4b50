//! From which level on a record may stand in the log: below it, a node that the cluster admits could not read it.

use super::levels::{METADATA_VERSION, MILLRACE_VERSION, TRANSACTION_VERSION};
use crate::access::{Access, HostKind};
use crate::image::Image;
use crate::record::Record;

/// A level that something needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Need {
    /// Of which feature.
    pub feature: &'static str,
    /// From this level on.
    pub level: i16,
    /// What it is, in the plural.
    pub what: &'static str,
}

const fn need(what: &'static str, feature: &'static str, level: i16) -> Need {
    Need { feature, level, what }
}

const ACLS: Need = need("ACLs", MILLRACE_VERSION, 1);
const QUOTAS: Need = need("client quotas", MILLRACE_VERSION, 1);
const CREDENTIALS: Need = need("SCRAM credentials", MILLRACE_VERSION, 1);
const INITIAL_CREDENTIALS: Need = need("marks of initial.scram.credentials", MILLRACE_VERSION, 1);
const SINGLE_CORDONS: Need = need("cordons of single log directories", MILLRACE_VERSION, 2);
const CORDONS: Need = need("cordons", METADATA_VERSION, 30);
const RANGES: Need = need("ACLs with a range of addresses", METADATA_VERSION, 32);

impl Need {
    /// All of them.
    pub const ALL: [Self; 7] = [
        ACLS,
        QUOTAS,
        CREDENTIALS,
        INITIAL_CREDENTIALS,
        SINGLE_CORDONS,
        CORDONS,
        RANGES,
    ];
    /// Of `cordoned.log.dirs=*` (R4.16).
    pub const OF_CORDONS: &[Self] = &[CORDONS];
    /// Of cordons that a broker reports.
    pub const OF_SINGLE_CORDONS: &[Self] = &[CORDONS, SINGLE_CORDONS];
    /// Of a rule whose host is a range (R4.51).
    pub const OF_RANGES: &[Self] = &[RANGES, ACLS];

    /// What a record needs.
    #[must_use]
    pub fn of(record: &Record) -> &'static [Self] {
        match record {
            Record::AclAdded(acl) if HostKind::of(&acl.host) == HostKind::Range => Self::OF_RANGES,
            Record::AclAdded(_) | Record::AclRemoved(_) => &[ACLS],
            Record::QuotaSet { .. } => &[QUOTAS],
            Record::ScramCredentialSet { .. } => &[CREDENTIALS],
            Record::AccessBegun => &[INITIAL_CREDENTIALS],
            Record::DirectoriesCordoned { .. } => Self::OF_SINGLE_CORDONS,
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
            && (0 < image.feature_level(TRANSACTION_VERSION) || image.access != Access::default());
        self.level <= image.feature_level(self.feature) || is_implied
    }
}
