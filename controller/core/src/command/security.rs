//! What can be asked about rules, quotas and credentials.

use metadata::security::{Acl, AclFilter, Rate, ScramCredential};

use crate::refusal::Refusal;

/// Rules to be added, each for itself, all in one batch (R4.51).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAcls {
    /// As they were given.
    pub acls: Vec<RawAcl>,
}

/// A rule as somebody gave it: with Kafka's numbers, which may mean nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawAcl {
    /// What kind of resource.
    pub resource_type: i8,
    /// How it is named.
    pub pattern_type: i8,
    /// Its name.
    pub name: String,
    /// Whom it is about.
    pub principal: String,
    /// From where.
    pub host: String,
    pub operation: i8,
    /// Whether he may.
    pub permission: i8,
}

/// Rules to be removed, all of them or none (R4.52).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAcls {
    /// Which; `None` where a number of the filter means nothing.
    pub filters: Vec<Option<AclFilter>>,
}

/// The rules that one filter found, or why it found none.
pub type AclDeletion = Result<Vec<Acl>, Refusal>;

/// Quotas to be changed, each entity for itself, all in one batch (R4.32).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterClientQuotas {
    /// What is to change.
    pub entries: Vec<QuotaAlteration>,
    /// Check everything, write nothing.
    pub validate_only: bool,
}

/// Whom a quota is for, as somebody gave it: kinds of names, each with a name or for whoever has none.
pub type RawQuotaEntity = Vec<(String, Option<String>)>;

/// What is to change about the quotas of one entity.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ClientQuotaAlteration")]
pub struct QuotaAlteration {
    /// Whose quotas.
    pub entity: RawQuotaEntity,
    /// What becomes of each key.
    pub ops: Vec<(String, QuotaOp)>,
}

/// What becomes of a limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuotaOp {
    /// There is none any more.
    Remove,
    /// It is this.
    Set(Rate),
    /// This was given, which limits nothing.
    Invalid(String),
}

/// What became of the quotas of one entity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaOutcome {
    /// Whose; a kind that was given twice has its last name.
    pub entity: RawQuotaEntity,
    pub refusal: Option<Refusal>,
}

/// Credentials to be changed, those of each user for themselves, all in one batch (R4.40).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterUserScramCredentials {
    /// Users, and Kafka's numbers of mechanisms.
    pub deletions: Vec<(String, i8)>,
    /// New credentials, and such that replace others.
    pub upsertions: Vec<ScramUpsertion>,
}

/// A new credential.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "UserScramCredentialUpsertion")]
pub struct ScramUpsertion {
    pub user: String,
    /// Kafka's number.
    pub mechanism: i8,
    /// Made from his password before it came here.
    pub credential: ScramCredential,
}

/// What became of the credentials of one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScramOutcome {
    pub user: String,
    pub refusal: Option<Refusal>,
}
