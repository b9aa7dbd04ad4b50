//! Who may do what, and how much: the rules, credentials and quotas that the metadata log holds, and what follows from them.
//!
//! Reading order: [`words`] (Kafka's words and numbers), [`acl`] (a rule and what it matches), [`acls`] (all rules, quick to
//! look through), [`authorizer`] (what is decided by them), [`encode_quota`] and [`scram`]. Must not know who asks over which
//! connection.

pub mod acl;
pub mod acls;
pub mod authorizer;
pub mod filter;
mod hosts;
pub mod quota;
pub mod scram;
pub mod types;

pub use acl::{Acl, CLUSTER_NAME, WILDCARD};
pub use acls::Acls;
pub use authorizer::{AuthContext, AuthorizationResult, Authorizer};
pub use filter::{AclFilter, PatternFilter};
pub use hosts::HostKind;
pub use quota::{EntityKind, EntityName, QuotaEntity, QuotaKey, Quotas, Rate, canonical_ip};
pub use scram::{ITERATIONS_MAX, ITERATIONS_MIN, ScramCredential, ScramCredentials, ScramMechanism};
pub use types::{Operation, PatternType, Permission, ResourceType};

/// All of it, as it stands in an image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecurityImage {
    /// The rules.
    pub acls: Acls,
    /// The quotas.
    pub quotas: Quotas,
    /// What users log in with by SCRAM.
    pub scram: ScramCredentials,
    /// The credentials that the controllers' configuration begins a cluster with were written: never again, or a deleted user
    /// would come back.
    pub is_bootstrapped: bool,
}

impl SecurityImage {
    /// How many rules, entities with quotas and users became different on the way to `after`.
    #[must_use]
    pub fn count_changes(&self, after: &SecurityImage) -> usize {
        self.acls.difference(&after.acls).count()
            + self.quotas.count_changes(&after.quotas)
            + self.scram.count_changes(&after.scram)
    }
}
