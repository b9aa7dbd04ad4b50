//! Commands that change ACLs, quotas, credentials and policies.

use std::sync::Arc;

use metadata::principal::Principal;
use metadata::security::{Acl, AclFilter, Rate, ScramCredential};
use metadata::topic_policy::Policy;

use crate::refusal::Refusal;

/// A request to create ACLs. Each succeeds or fails independently, and all go into one batch (R4.51).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAcls {
    pub acls: Vec<RawAcl>,
}

/// An unvalidated ACL with Kafka's numeric codes, which may be unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawAcl {
    pub resource_type: i8,
    pub pattern_type: i8,
    pub name: String,
    pub principal: String,
    pub host: String,
    pub operation: i8,
    pub permission: i8,
}

/// A request to delete ACLs, all or none (R4.52).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAcls {
    /// An entry is `None` if the filter has an unknown code.
    pub filters: Vec<Option<AclFilter>>,
}

/// The ACLs that one filter matched, or its error.
pub type AclDeletion = Result<Vec<Acl>, Refusal>;

/// A request to change quotas. Each entity succeeds or fails independently, and all go into one batch (R4.32).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterClientQuotas {
    pub entries: Vec<QuotaAlteration>,
    /// Validate the request without applying it.
    pub validate_only: bool,
}

/// An unvalidated quota entity: pairs of entity type and name. A name of `None` is the default entity.
pub type RawQuotaEntity = Vec<(String, Option<String>)>;

/// The quota changes for one entity.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ClientQuotaAlteration")]
pub struct QuotaAlteration {
    pub entity: RawQuotaEntity,
    /// The operation for each quota key.
    pub ops: Vec<(String, QuotaOp)>,
}

/// An operation on one quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuotaOp {
    Remove,
    Set(Rate),
    /// The request had this value, which is not a valid quota.
    Invalid(String),
}

/// The result of the quota changes for one entity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaOutcome {
    /// If the request had an entity type twice, this has its last name.
    pub entity: RawQuotaEntity,
    pub refusal: Option<Refusal>,
}

/// A request to change SCRAM credentials. Each user succeeds or fails independently, and all go into one batch (R4.40).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterUserScramCredentials {
    /// Pairs of user name and Kafka mechanism code.
    pub deletions: Vec<(String, i8)>,
    /// Credentials to create or replace.
    pub upsertions: Vec<ScramUpsertion>,
}

/// A credential to create or replace.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "UserScramCredentialUpsertion")]
pub struct ScramUpsertion {
    pub user: String,
    /// Kafka's mechanism code.
    pub mechanism: i8,
    /// Already derived from the password.
    pub credential: ScramCredential,
}

/// The result of the credential change for one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScramOutcome {
    pub user: String,
    pub refusal: Option<Refusal>,
}

/// A request to set or delete a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPolicy {
    pub name: String,
    /// `None` deletes it.
    pub policy: Option<Arc<Policy>>,
    pub validate_only: bool,
}

/// A request for a delegation token (R4.60).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterDelegationToken {
    /// The hash of the token's HMAC.
    pub fingerprint: Vec<u8>,
    /// The time of the request, so that a retry gets the same result.
    pub now_ms: i64,
    pub action: TokenAction,
}

/// A change to a delegation token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenAction {
    Create(NewToken),
    /// A period that is not positive stands for the longest one.
    Renew {
        period_ms: i64,
    },
    /// A negative period removes the token.
    Expire {
        period_ms: i64,
    },
}

/// A delegation token to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewToken {
    pub id: String,
    pub owner: Principal,
    pub renewers: Vec<Principal>,
    /// A lifetime that is not positive stands for the longest one.
    pub max_lifetime_ms: i64,
}
