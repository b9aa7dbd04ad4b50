//! One rule, as Kafka has it: who, from where, may or may not do what to which resources.

use super::types::{Operation, PatternType, Permission, ResourceType};

/// As a literal name: every resource of the type. As the name of a user: everybody.
pub const WILDCARD: &str = "*";
/// The only name that a cluster has.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// A rule. Two rules that say the same are the same. The order of fields is the order in which rules are looked through.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "StandardAcl")]
#[doc(alias = "AclBinding")]
pub struct Acl {
    /// What kind of resource.
    pub resource_type: ResourceType,
    /// How it is named.
    pub pattern_type: PatternType,
    /// Its name, or how names begin.
    pub name: String,
    /// Whom it is about, as `User:alice`; `User:*` is everybody.
    pub principal: String,
    /// From where: `*`, an address, or a range of addresses such as `10.0.0.0/8`.
    pub host: String,
    pub operation: Operation,
    /// Whether he may.
    pub permission: Permission,
}
