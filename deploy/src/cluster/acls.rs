//! Rules on the wire: which a cluster has, new ones, and those that go.
//!
//! What must never be in it: what a rule means for somebody.

use metadata::access::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType};
use wire::ErrorCode;
use wire::messages::create_acls::AclCreation;
use wire::messages::delete_acls::DeleteAclsFilter;
use wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use super::client::Client;
use super::refusal::{refuse, refuse_change};
use crate::outcome::Failure;

/// "Any" as a type, an operation or a permission, and as a way to compare names.
const ANY: i8 = 1;

/// "Every rule that holds for a resource of this name".
const MATCH: i8 = 2;

/// What cannot be read or changed, for whoever is refused.
const WHAT: &str = "the rules";

/// The rules that a filter lets through.
#[derive(Debug, Default)]
pub struct Found {
    /// Those that can be read.
    pub acls: Vec<Acl>,
    /// How many have a word that a later Kafka must have brought.
    pub strange: usize,
}

/// What came of one part of a change, in the order asked.
pub type Results<T> = Vec<Result<T, Failure>>;

/// Asks for rules.
///
/// # Errors
/// When the broker does not answer or refuses, also since rules do not count.
pub async fn matching(client: &mut Client, filter: &AclFilter) -> Result<Found, Failure> {
    match where_they_count(client, filter).await? {
        Some(found) => Ok(found),
        None => refuse(ErrorCode::SECURITY_DISABLED, None, WHAT).map(|()| Found::default()),
    }
}

/// Asks for rules; `None` where they do not count, for the cluster has no authorizer.
///
/// # Errors
/// When the broker does not answer or refuses.
pub async fn where_they_count(client: &mut Client, filter: &AclFilter) -> Result<Option<Found>, Failure> {
    let wanted = on_the_wire(filter);
    let question = DescribeAclsRequest {
        resource_type_filter: wanted.resource_type_filter,
        resource_name_filter: wanted.resource_name_filter,
        pattern_type_filter: wanted.pattern_type_filter,
        principal_filter: wanted.principal_filter,
        host_filter: wanted.host_filter,
        operation: wanted.operation,
        permission_type: wanted.permission_type,
    };
    let (_, answer) = client.ask(3, &question).await?;
    if answer.error_code == ErrorCode::SECURITY_DISABLED {
        return Ok(None);
    }
    refuse(answer.error_code, answer.error_message.as_deref(), WHAT)?;
    let mut found = Found::default();
    for resource in answer.resources {
        let pattern = (resource.resource_type, resource.pattern_type);
        for acl in resource.acls {
            let words = (acl.operation, acl.permission_type);
            match read(
                pattern,
                resource.resource_name.clone(),
                (acl.principal, acl.host),
                words,
            ) {
                Some(acl) => found.acls.push(acl),
                None => found.strange += 1,
            }
        }
    }
    Ok(Some(found))
}

/// Adds rules. Those that are there already are no mistake.
///
/// # Errors
/// When the broker does not answer.
pub async fn create(client: &mut Client, acls: &[Acl]) -> Result<Results<()>, Failure> {
    let creation = |acl: &Acl| AclCreation {
        resource_type: acl.resource_type.number(),
        resource_name: acl.name.clone(),
        resource_pattern_type: acl.pattern_type.number(),
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.number(),
        permission_type: acl.permission.number(),
    };
    let question = CreateAclsRequest {
        creations: acls.iter().map(creation).collect(),
    };
    let (_, answer) = client.ask(3, &question).await?;
    let result = answer.results.iter();
    Ok(result
        .map(|one| refuse_change(one.error_code, one.error_message.as_deref(), WHAT))
        .collect())
}

/// Removes what each of these filters lets through; gives what that was.
///
/// # Errors
/// When the broker does not answer.
pub async fn delete(client: &mut Client, filters: &[AclFilter]) -> Result<Results<Vec<Acl>>, Failure> {
    let question = DeleteAclsRequest {
        filters: filters.iter().map(on_the_wire).collect(),
    };
    let (_, answer) = client.ask(3, &question).await?;
    let mut results = Vec::new();
    for result in answer.filter_results {
        let mut removed = Vec::new();
        let mut refused = refuse_change(result.error_code, result.error_message.as_deref(), WHAT);
        for acl in result.matching_acls {
            let one = refuse_change(acl.error_code, acl.error_message.as_deref(), WHAT);
            refused = refused.and(one);
            let pattern = (acl.resource_type, acl.pattern_type);
            let words = (acl.operation, acl.permission_type);
            removed.extend(read(pattern, acl.resource_name, (acl.principal, acl.host), words));
        }
        results.push(refused.map(|()| removed));
    }
    Ok(results)
}

fn on_the_wire(filter: &AclFilter) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: filter.resource_type.map_or(ANY, ResourceType::number),
        resource_name_filter: filter.name.clone(),
        pattern_type_filter: match filter.pattern {
            PatternFilter::Any => ANY,
            PatternFilter::Match => MATCH,
            PatternFilter::Only(pattern) => pattern.number(),
        },
        principal_filter: filter.principal.clone(),
        host_filter: filter.host.clone(),
        operation: filter.operation.map_or(ANY, Operation::number),
        permission_type: filter.permission.map_or(ANY, Permission::number),
    }
}

/// A rule, where all of its words are known.
fn read(
    (resource_type, pattern_type): (i8, i8),
    name: String,
    (principal, host): (String, String),
    (operation, permission): (i8, i8),
) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::numbered(resource_type)?,
        pattern_type: PatternType::numbered(pattern_type)?,
        name,
        principal,
        host,
        operation: Operation::numbered(operation)?,
        permission: Permission::numbered(permission)?,
    })
}
