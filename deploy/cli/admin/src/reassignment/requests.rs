//! Validates, starts and cancels reassignments with AlterPartitionReassignments.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::describe::CHANGE_TIMEOUT_MS;
use cli_client::errors::check_write_error;
use cli_io::error::CliError;
use wire::ErrorCode;
use wire::messages::AlterPartitionReassignmentsRequest;
use wire::messages::alter_partition_reassignments::{ReassignablePartition, ReassignableTopic};

use super::cluster_state::{ClusterState, PartitionKey};
use super::plan::TargetAssignments;
use super::throttles;

const PARTITIONS_PER_REQUEST: usize = 1_000;
/// Errors that mean there is nothing left to do for the partition.
const IGNORED_ERRORS: [ErrorCode; 2] = [
    ErrorCode::NO_REASSIGNMENT_IN_PROGRESS,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
];

/// The reason for each partition that the controller has rejected.
pub type Rejections = BTreeMap<PartitionKey, String>;

/// Checks, without changing anything, that the cluster would accept these reassignments from the caller.
///
/// # Errors
/// Fails if a permission is missing, or a target keeps a replica on an unregistered broker.
pub async fn validate(
    client: &mut Client,
    state: &ClusterState,
    targets: &TargetAssignments,
) -> Result<(), CliError> {
    for ((topic, index), target) in targets {
        if let Some(id) = target.iter().find(|id| !state.brokers.contains_key(id)) {
            return Err(CliError::Failed(format!(
                "{topic}-{index} would keep a replica on broker {id}, which is not registered; start that \
                 broker, or run `millrace broker drain {id}`"
            )));
        }
    }
    // The API has no validation mode, but it authorizes an empty request.
    send(client, &request([])).await?;
    throttles::validate(client, state, targets).await
}

/// Starts reassignments. Each succeeds or is rejected on its own.
///
/// # Errors
/// Fails if the broker does not respond or rejects the whole request.
pub async fn start(
    client: &mut Client,
    state: &ClusterState,
    targets: &TargetAssignments,
) -> Result<Rejections, CliError> {
    let mut rejections = Rejections::new();
    for chunk in Vec::from_iter(targets).chunks(PARTITIONS_PER_REQUEST) {
        let mut request = request(chunk.iter().map(|(name, target)| (*name, Some(target.to_vec()))));
        // Allow it only where it is planned, because another client may have changed a partition since the snapshot.
        request.allow_replication_factor_change = chunk
            .iter()
            .any(|(name, target)| state.partitions[*name].target.len() != target.len());
        rejections.extend(send(client, &request).await?);
    }
    Ok(rejections)
}

/// Cancels reassignments.
///
/// # Errors
/// Fails if the broker does not respond or rejects a cancellation.
pub async fn cancel(client: &mut Client, partitions: &[PartitionKey]) -> Result<(), CliError> {
    require_accepted(&try_cancel(client, partitions).await?)
}

/// Cancels reassignments. Each cancellation succeeds or is rejected on its own.
///
/// # Errors
/// Fails if the broker does not respond or rejects the whole request.
pub async fn try_cancel(client: &mut Client, partitions: &[PartitionKey]) -> Result<Rejections, CliError> {
    let mut rejections = Rejections::new();
    for chunk in partitions.chunks(PARTITIONS_PER_REQUEST) {
        rejections.extend(send(client, &request(chunk.iter().map(|name| (name, None)))).await?);
    }
    Ok(rejections)
}

/// Checks that nothing was rejected.
///
/// # Errors
/// The first rejection.
pub fn require_accepted(rejections: &Rejections) -> Result<(), CliError> {
    match rejections.values().next() {
        Some(reason) => Err(CliError::Failed(reason.clone())),
        None => Ok(()),
    }
}

fn request<'a>(
    targets: impl IntoIterator<Item = (&'a PartitionKey, Option<Vec<i32>>)>,
) -> AlterPartitionReassignmentsRequest {
    let topics = targets
        .into_iter()
        .map(|((topic, index), replicas)| ReassignableTopic {
            name: topic.clone(),
            partitions: vec![ReassignablePartition {
                partition_index: *index,
                replicas,
            }],
        });
    AlterPartitionReassignmentsRequest {
        timeout_ms: CHANGE_TIMEOUT_MS,
        allow_replication_factor_change: false,
        topics: topics.collect(),
    }
}

async fn send(
    client: &mut Client,
    request: &AlterPartitionReassignmentsRequest,
) -> Result<Rejections, CliError> {
    let (_, response) = client.call(1, request).await?;
    check_write_error(
        response.error_code,
        response.error_message.as_deref(),
        "cannot reassign replicas",
    )?;
    let mut rejections = Rejections::new();
    for topic in &response.responses {
        for item in topic
            .partitions
            .iter()
            .filter(|item| !IGNORED_ERRORS.contains(&item.error_code))
        {
            let what = format!("{}-{}", topic.name, item.partition_index);
            if let Err(error) = check_write_error(item.error_code, item.error_message.as_deref(), &what) {
                rejections.insert((topic.name.clone(), item.partition_index), error.to_string());
            }
        }
    }
    Ok(rejections)
}
