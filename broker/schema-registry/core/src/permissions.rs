//! Derives the permissions on subjects from the ACLs of topics and of the cluster.

use std::collections::BTreeSet;

use metadata::security::{CLUSTER_NAME, Operation, ResourceType};

use crate::error::{ApiError, ErrorKind};
use crate::state::Registry;
use crate::subject::{Subject, SubjectVersion};

/// The ACLs of one client.
pub trait Permissions {
    /// Returns true if the client may perform the operation.
    fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool;

    /// Counts and logs a request that is rejected.
    fn record_denial(&self, operation: Operation, resource_type: ResourceType, name: &str);
}

/// Returns the topic of a subject that is named after one.
pub fn topic_of(subject: &str) -> Option<&str> {
    subject
        .strip_suffix("-value")
        .or_else(|| subject.strip_suffix("-key"))
}

/// The cluster's ACLs never open the subject of a topic. With `allow.everyone.if.no.acl.found`, they would open it to everyone.
pub fn allows(client: &dyn Permissions, operation: Operation, scope: &Subject) -> bool {
    let on_cluster = if operation == Operation::Describe {
        Operation::Describe
    } else {
        Operation::Alter
    };
    match topic_of(&scope.name) {
        Some(topic) => client.allows(operation, ResourceType::Topic, topic),
        None => {
            (!scope.name.is_empty() && client.allows(operation, ResourceType::Topic, &scope.name))
                || client.allows(on_cluster, ResourceType::Cluster, CLUSTER_NAME)
        }
    }
}

/// Checks an operation on a subject, or on a wider scope.
pub fn authorize(client: &dyn Permissions, operation: Operation, scope: &Subject) -> Result<(), ApiError> {
    if scope.name.is_empty() {
        return authorize_cluster(client);
    }
    if allows(client, operation, scope) {
        return Ok(());
    }
    let topic = topic_of(&scope.name).unwrap_or(&scope.name);
    client.record_denial(operation, ResourceType::Topic, topic);
    Err(ErrorKind::Forbidden.because(format!(
        "this needs the permission {} on the topic '{topic}'",
        operation.name()
    )))
}

/// Checks a request that concerns the whole registry, or that chooses IDs.
pub fn authorize_cluster(client: &dyn Permissions) -> Result<(), ApiError> {
    if client.allows(Operation::Alter, ResourceType::Cluster, CLUSTER_NAME) {
        return Ok(());
    }
    client.record_denial(Operation::Alter, ResourceType::Cluster, CLUSTER_NAME);
    Err(ErrorKind::Forbidden.because(format!(
        "this needs the permission {} on the cluster",
        Operation::Alter.name()
    )))
}

/// Returns true if the client may read a version. That includes those which a readable one references, since it is useless without
/// them.
pub fn may_read(client: &dyn Permissions, registry: &Registry, key: &SubjectVersion) -> bool {
    let mut pending = vec![key];
    let mut visited = BTreeSet::new();
    while let Some(key) = pending.pop() {
        if allows(client, Operation::Describe, &key.subject) {
            return true;
        }
        pending.extend(
            registry
                .referrers_of(key)
                .map(|(referrer, _)| referrer)
                .filter(|referrer| visited.insert(*referrer)),
        );
    }
    false
}
