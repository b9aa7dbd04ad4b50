//! The ACLs, credentials, quotas and policies in the metadata log, and the decisions that follow from them.
//!
//! Reading order: [`types`] (Kafka's enums and codes), [`acl`] (one ACL), [`acls`] (the indexed set), [`authorizer`]
//! (decisions), [`quota`] and [`scram`].
//!
//! This module must not know about connections.

pub mod acl;
pub mod acls;
pub mod authorizer;
pub mod filter;
mod hosts;
pub mod quota;
pub mod scram;
mod token;
pub mod types;

use std::sync::Arc;

use imbl::OrdMap;

use crate::topic_policy::Policy;

pub use acl::{Acl, CLUSTER_NAME, WILDCARD};
pub use acls::Acls;
pub use authorizer::{AuthContext, AuthorizationResult, Authorizer};
pub use filter::{AclFilter, PatternFilter};
pub use hosts::HostKind;
pub use quota::{EntityKind, EntityName, QuotaEntity, QuotaKey, Quotas, Rate, canonical_ip};
pub use scram::{ITERATIONS_MAX, ITERATIONS_MIN, ScramCredential, ScramCredentials, ScramMechanism};
pub use token::{DelegationToken, TOKEN_SECRET_KEY};
pub use types::{Operation, PatternType, Permission, ResourceType};

/// The security metadata of an image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecurityImage {
    pub acls: Acls,
    pub quotas: Quotas,
    pub scram: ScramCredentials,
    /// By token ID.
    pub tokens: OrdMap<String, Arc<DelegationToken>>,
    /// By name.
    pub policies: OrdMap<String, Arc<Policy>>,
    /// True once the initial credentials were written. They are never written again, because that would restore a
    /// deleted user.
    pub is_bootstrapped: bool,
}

impl SecurityImage {
    /// Returns the number of ACLs, quota entities, users, tokens and policies that differ in `after`.
    #[must_use]
    pub fn count_changes(&self, after: &SecurityImage) -> usize {
        self.acls.difference(&after.acls).count()
            + self.quotas.count_changes(&after.quotas)
            + self.scram.count_changes(&after.scram)
            + self.tokens.diff(&after.tokens).count()
            + self.policies.diff(&after.policies).count()
    }
}
