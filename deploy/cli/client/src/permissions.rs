//! Checks the caller's permissions, for the dry runs of requests that have no validation mode. A check passes if the
//! broker does not report authorized operations.

use cli_io::error::{CliError, ClientError};
use metadata::security::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::{DescribeClusterRequest, DescribeGroupsRequest, DescribeGroupsResponse};

use super::describe::metadata_request;
use crate::Cluster;
use crate::client::Client;
use crate::coordinator::{self, CoordinatorKey};
use crate::errors::check_error;

/// The authorized operations of a response that does not report them.
const OMITTED: i32 = i32::MIN;

/// Checks an operation on the cluster.
///
/// # Errors
/// The permission is missing, or the broker does not respond.
pub async fn check_cluster(client: &mut Client, operation: Operation) -> Result<(), CliError> {
    let authorized = cluster_operations(client).await?;
    check(
        authorized,
        operation,
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        "the cluster",
    )
}

/// Checks an operation on a topic.
///
/// # Errors
/// The permission or the topic is missing, or the broker does not respond.
pub async fn check_topic(client: &mut Client, name: &str, operation: Operation) -> Result<(), CliError> {
    let mut request = metadata_request(&[name]);
    request.include_topic_authorized_operations = true;
    for topic in client.call(12, &request).await?.1.topics {
        check_error(topic.error_code, None, name)?;
        check(
            topic.topic_authorized_operations,
            operation,
            ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            name,
        )?;
    }
    Ok(())
}

/// Checks that the caller may delete an existing topic.
///
/// # Errors
/// As for [`check_topic`].
pub async fn check_topic_deletion(client: &mut Client, name: &str) -> Result<(), CliError> {
    // Delete on the cluster is enough. Brokers do not report it, but it comes with an ACL for all operations.
    let authorized = cluster_operations(client).await?;
    if ResourceType::Cluster
        .operations()
        .iter()
        .all(|operation| includes(authorized, *operation))
    {
        return Ok(());
    }
    check_topic(client, name, Operation::Delete).await
}

/// Checks an operation on a group.
///
/// # Errors
/// The permission is missing, or the coordinator does not respond.
pub async fn check_group(cluster: &mut Cluster, name: &str, operation: Operation) -> Result<(), CliError> {
    let request = DescribeGroupsRequest {
        groups: vec![name.to_owned()],
        include_authorized_operations: true,
        ..Default::default()
    };
    let code = |_, response: &DescribeGroupsResponse| {
        response
            .groups
            .first()
            .map_or(ErrorCode::NONE, |group| group.error_code)
    };
    // Later versions report the operations only for existing classic groups.
    let reply = coordinator::call(cluster, CoordinatorKey::Group(name), 5, &request, code).await?;
    for group in reply.response.groups {
        check_error(group.error_code, None, name)?;
        check(
            group.authorized_operations,
            operation,
            ErrorCode::GROUP_AUTHORIZATION_FAILED,
            name,
        )?;
    }
    Ok(())
}

async fn cluster_operations(client: &mut Client) -> Result<i32, CliError> {
    let request = DescribeClusterRequest {
        include_cluster_authorized_operations: true,
        ..Default::default()
    };
    match client.call(0, &request).await {
        Err(ClientError::UnsupportedApi { .. }) => Ok(OMITTED),
        reply => Ok(reply?.1.cluster_authorized_operations),
    }
}

fn includes(authorized: i32, operation: Operation) -> bool {
    authorized & (1 << operation.number()) != 0
}

fn check(authorized: i32, operation: Operation, denial: ErrorCode, resource: &str) -> Result<(), CliError> {
    if authorized == OMITTED || includes(authorized, operation) {
        return Ok(());
    }
    let reason = format!("no ACL authorizes this principal for {}", operation.name());
    check_error(denial, Some(&reason), resource)
}
