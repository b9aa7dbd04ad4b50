//! Requests that describe, create and delete ACLs.
//!
//! This module must not evaluate ACLs.

use cli_io::error::CliError;
use metadata::security::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType};
use wire::ErrorCode;
use wire::messages::create_acls::AclCreation;
use wire::messages::delete_acls::DeleteAclsFilter;
use wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use super::client::Client;
use super::errors::{check_error, check_write_error};

/// Kafka's `ANY` code for a resource type, operation, permission or pattern type.
const ANY: i8 = 1;

/// Kafka's `MATCH` pattern type: every ACL that applies to a resource name.
const MATCH: i8 = 2;

/// The subject named in error messages.
const ERROR_CONTEXT: &str = "ACLs";

/// The ACLs that match a filter.
#[derive(Debug, Default)]
pub struct MatchedAcls {
    /// The ACLs that could be decoded.
    pub acls: Vec<Acl>,
    /// The number of ACLs with a code that only a later Kafka version defines.
    pub unrecognized: usize,
}

/// The result of each item of a change, in request order.
pub type AclResults<T> = Vec<Result<T, CliError>>;

/// Returns the ACLs that match a filter.
///
/// # Errors
/// The broker does not respond or returns an error, including when authorization is disabled.
pub async fn describe(client: &mut Client, filter: &AclFilter) -> Result<MatchedAcls, CliError> {
    match describe_if_enabled(client, filter).await? {
        Some(found) => Ok(found),
        None => {
            check_error(ErrorCode::SECURITY_DISABLED, None, ERROR_CONTEXT).map(|()| MatchedAcls::default())
        }
    }
}

/// Returns the ACLs that match a filter, or `None` if the cluster has no authorizer.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn describe_if_enabled(
    client: &mut Client,
    filter: &AclFilter,
) -> Result<Option<MatchedAcls>, CliError> {
    let wire_filter = to_wire_filter(filter);
    let request = DescribeAclsRequest {
        resource_type_filter: wire_filter.resource_type_filter,
        resource_name_filter: wire_filter.resource_name_filter,
        pattern_type_filter: wire_filter.pattern_type_filter,
        principal_filter: wire_filter.principal_filter,
        host_filter: wire_filter.host_filter,
        operation: wire_filter.operation,
        permission_type: wire_filter.permission_type,
    };
    let (_, response) = client.call(3, &request).await?;
    if response.error_code == ErrorCode::SECURITY_DISABLED {
        return Ok(None);
    }
    check_error(
        response.error_code,
        response.error_message.as_deref(),
        ERROR_CONTEXT,
    )?;
    let mut found = MatchedAcls::default();
    for resource in response.resources {
        let pattern = (resource.resource_type, resource.pattern_type);
        for acl in resource.acls {
            let codes = (acl.operation, acl.permission_type);
            match decode_acl(
                pattern,
                resource.resource_name.clone(),
                (acl.principal, acl.host),
                codes,
            ) {
                Some(acl) => found.acls.push(acl),
                None => found.unrecognized += 1,
            }
        }
    }
    Ok(Some(found))
}

/// Creates ACLs. An ACL that already exists is not an error.
///
/// # Errors
/// The broker does not respond.
pub async fn create(client: &mut Client, acls: &[Acl]) -> Result<AclResults<()>, CliError> {
    let creation = |acl: &Acl| AclCreation {
        resource_type: acl.resource_type.number(),
        resource_name: acl.name.clone(),
        resource_pattern_type: acl.pattern_type.number(),
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.number(),
        permission_type: acl.permission.number(),
    };
    let request = CreateAclsRequest {
        creations: acls.iter().map(creation).collect(),
    };
    let (_, response) = client.call(3, &request).await?;
    let result = response.results.iter();
    Ok(result
        .map(|item| check_write_error(item.error_code, item.error_message.as_deref(), ERROR_CONTEXT))
        .collect())
}

/// Deletes the ACLs that match each filter, and returns them.
///
/// # Errors
/// The broker does not respond.
pub async fn delete(client: &mut Client, filters: &[AclFilter]) -> Result<AclResults<Vec<Acl>>, CliError> {
    let request = DeleteAclsRequest {
        filters: filters.iter().map(to_wire_filter).collect(),
    };
    let (_, response) = client.call(3, &request).await?;
    let mut results = Vec::new();
    for result in response.filter_results {
        let mut removed = Vec::new();
        let mut rejected =
            check_write_error(result.error_code, result.error_message.as_deref(), ERROR_CONTEXT);
        for acl in result.matching_acls {
            let item = check_write_error(acl.error_code, acl.error_message.as_deref(), ERROR_CONTEXT);
            rejected = rejected.and(item);
            let pattern = (acl.resource_type, acl.pattern_type);
            let codes = (acl.operation, acl.permission_type);
            removed.extend(decode_acl(
                pattern,
                acl.resource_name,
                (acl.principal, acl.host),
                codes,
            ));
        }
        results.push(rejected.map(|()| removed));
    }
    Ok(results)
}

fn to_wire_filter(filter: &AclFilter) -> DeleteAclsFilter {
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

/// Decodes an ACL, or returns `None` if it has an unknown code.
fn decode_acl(
    (resource_type, pattern_type): (i8, i8),
    name: String,
    (principal, host): (String, String),
    (operation, permission): (i8, i8),
) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_number(resource_type)?,
        pattern_type: PatternType::from_number(pattern_type)?,
        name,
        principal,
        host,
        operation: Operation::from_number(operation)?,
        permission: Permission::from_number(permission)?,
    })
}
