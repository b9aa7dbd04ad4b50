//! A Kafka ACL: it allows or denies an operation on matching resources to a principal at a host.

use super::types::{Operation, PatternType, Permission, ResourceType};

/// As a literal resource name, matches every resource of the type. As a user name, matches every user.
pub const WILDCARD: &str = "*";
/// The name of the cluster resource.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// An ACL, compared by value. The field order defines the sort order that lookups depend on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "StandardAcl")]
#[doc(alias = "AclBinding")]
pub struct Acl {
    pub resource_type: ResourceType,
    pub pattern_type: PatternType,
    /// The resource name or name prefix.
    pub name: String,
    /// A principal such as `User:alice`. `User:*` matches everyone.
    pub principal: String,
    /// `*`, an IP address, or a CIDR range such as `10.0.0.0/8`.
    pub host: String,
    pub operation: Operation,
    pub permission: Permission,
}
