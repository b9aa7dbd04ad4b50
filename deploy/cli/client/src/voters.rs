//! Describes and changes the quorum's voters, either through a broker like Kafka's tools or directly at the
//! controllers.

use std::time::Duration;

use cli_io::error::CliError;
use grpc::v1::admin_client::AdminClient;
use grpc::v1::{ChangeVoterRequest, RefusalKind, VoterChange};
use ids::Uuid;
use wire::ErrorCode;
use wire::messages::add_raft_voter::Listener;
use wire::messages::describe_quorum::{Node, RequestPartitionData, RequestTopicData, ResponsePartitionData};
use wire::messages::{AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest};

use super::client::Client;
use super::controller_set::ControllerQuery;
use super::controllers;
use super::describe::CHANGE_TIMEOUT_MS;
use super::errors::{check_error, only_entry};
use super::retry::Retry;

const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason why a voter change was not made.
#[derive(Debug)]
pub enum VoterChangeError {
    /// The change may succeed soon.
    Retriable(String),
    /// Retrying does not help.
    Fatal(CliError),
}

impl<E: Into<CliError>> From<E> for VoterChangeError {
    fn from(error: E) -> Self {
        Self::Fatal(error.into())
    }
}

/// Returns the active controller's view of the quorum, and the voters' addresses.
///
/// # Errors
/// Fails if the broker does not respond or rejects the request.
pub async fn describe_quorum(client: &mut Client) -> Result<(ResponsePartitionData, Vec<Node>), CliError> {
    const ERROR_CONTEXT: &str = "cannot describe the quorum";
    let topics = vec![RequestTopicData {
        topic_name: "__cluster_metadata".to_owned(),
        partitions: vec![RequestPartitionData::default()],
    }];
    let request = DescribeQuorumRequest {
        topics,
        ..Default::default()
    };
    let (_, response) = client.call(2, &request).await?;
    check_error(
        response.error_code,
        response.error_message.as_deref(),
        ERROR_CONTEXT,
    )?;
    let partitions = response.topics.into_iter().flat_map(|topic| topic.partitions);
    let log = only_entry(partitions, ERROR_CONTEXT)?;
    check_error(log.error_code, log.error_message.as_deref(), ERROR_CONTEXT)?;
    Ok((log, response.nodes))
}

/// Retries until the change is made or rejected.
///
/// # Errors
/// Returns the rejection, or the last retriable reason after the timeout.
pub async fn retry_change(
    mut retry: Retry,
    mut send: impl AsyncFnMut() -> Result<(), VoterChangeError>,
) -> Result<(), CliError> {
    loop {
        match send().await {
            Ok(()) => return Ok(()),
            Err(VoterChangeError::Fatal(error)) => return Err(error),
            Err(VoterChangeError::Retriable(reason)) if retry.is_exhausted() => {
                return Err(CliError::Failed(reason));
            }
            Err(VoterChangeError::Retriable(reason)) => retry.backoff_with_reason(async || reason).await,
        }
    }
}

/// Sends the change to the active controller, found among these controllers or those they report. A change that was
/// already made is rejected only with `validate_only`.
///
/// # Errors
/// Returns a [`VoterChangeError`].
pub async fn change_via_controllers(
    query: &ControllerQuery,
    change: VoterChange,
    id: i32,
    validate_only: bool,
) -> Result<(), VoterChangeError> {
    let found = query.run().await;
    let Some((address, _)) = found.replies().find(|(_, reply)| reply.active) else {
        let failures = found.failures().into_iter().map(|line| format!("; {line}"));
        return Err(VoterChangeError::Retriable(format!(
            "no controller is active{}",
            failures.collect::<String>()
        )));
    };
    let request = ChangeVoterRequest {
        principal: "a client connected directly to the controller".to_owned(),
        change: change.into(),
        controller: id,
        directory: None,
        validate_only,
    };
    let send = async |channel| AdminClient::new(channel).change_voter(request).await;
    let reply = controllers::call(address, query.conn_config.clone(), RPC_TIMEOUT, send).await;
    let Some(rejection) = reply
        .map_err(|reason| VoterChangeError::Retriable(format!("{address}: {reason}")))?
        .refusal
    else {
        return Ok(());
    };
    Err(match (rejection.kind(), change) {
        (RefusalKind::NotActive | RefusalKind::TimedOut, _)
        | (RefusalKind::UnsupportedVersion, VoterChange::Add) => {
            VoterChangeError::Retriable(rejection.message)
        }
        (RefusalKind::UnsupportedVersion, _) => not_a_voter(id),
        _ => CliError::Failed(rejection.message).into(),
    })
}

fn not_a_voter(id: i32) -> VoterChangeError {
    CliError::Failed(format!(
        "controller {id} is not a voter; run `millrace status` to list the voters"
    ))
    .into()
}

/// Sends the change through a broker.
///
/// # Errors
/// Returns a [`VoterChangeError`].
pub async fn change_via_broker(
    client: &mut Client,
    change: VoterChange,
    voter_id: i32,
) -> Result<(), VoterChangeError> {
    let (log, nodes) = describe_quorum(client).await?;
    let mut replicas = log.current_voters.iter().chain(&log.observers);
    let found = replicas.find(|item| item.replica_id == voter_id && item.replica_directory_id != Uuid::ZERO);
    let directory = found.map(|item| item.replica_directory_id);
    let (code, reason) = if change == VoterChange::Add {
        let unknown = format!(
            "controller {voter_id} is not replicating the metadata log; start it with \
             controller.quorum.bootstrap.servers"
        );
        // Only listener names are needed: the controller has already reported its own address.
        let listeners = nodes.into_iter().take(1).flat_map(|node| node.listeners);
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: CHANGE_TIMEOUT_MS,
            voter_id,
            voter_directory_id: directory.ok_or(VoterChangeError::Retriable(unknown))?,
            listeners: listeners
                .map(|item| Listener {
                    name: item.name,
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };
        let (_, response) = client.call(1, &request).await?;
        (response.error_code, response.error_message)
    } else {
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id,
            voter_directory_id: directory.ok_or_else(|| not_a_voter(voter_id))?,
        };
        let (_, response) = client.call(0, &request).await?;
        (response.error_code, response.error_message)
    };
    match code {
        ErrorCode::REQUEST_TIMED_OUT => Err(VoterChangeError::Retriable(
            reason.unwrap_or_else(|| code.to_string()),
        )),
        _ => Ok(check_error(code, reason.as_deref(), "cannot change the voters")?),
    }
}
