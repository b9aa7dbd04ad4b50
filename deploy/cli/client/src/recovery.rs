//! Sends an operator's decisions after a metadata rollback or a lost manifest to the active controller.

use std::time::Duration;

use cli_io::error::CliError;
use grpc::v1::rollback_client::RollbackClient;
use grpc::v1::{AcceptReply, AcknowledgeLossesRequest, ReplaceRemoteLogRequest, ResumeRetentionRequest};
use ids::{LeaderEpoch, PartitionId};
use metadata::remote_log::{RemoteChange, RemoteLog};
use tonic::transport::Channel;

use super::controllers;
use super::quorum::Quorum;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Resumes the retention that a rollback has paused.
///
/// # Errors
/// No controller is active, or it rejects the request.
pub async fn resume_retention(quorum: &Quorum) -> Result<(), CliError> {
    let send = async |channel| {
        RollbackClient::new(channel)
            .resume_retention(ResumeRetentionRequest {})
            .await
    };
    call(quorum, send).await
}

/// Removes losses from the metadata.
///
/// # Errors
/// No controller is active, or it rejects the request.
pub async fn acknowledge_losses(quorum: &Quorum, request: AcknowledgeLossesRequest) -> Result<(), CliError> {
    let send = async |channel| RollbackClient::new(channel).acknowledge_losses(request).await;
    call(quorum, send).await
}

/// Commits the pointer to a rebuilt manifest.
///
/// # Errors
/// No controller is active, or the pointer has changed since `log.version`.
pub async fn replace_remote_log(
    quorum: &Quorum,
    partition: PartitionId,
    log: RemoteLog,
) -> Result<(), CliError> {
    let change = RemoteChange::Log {
        partition,
        leader_epoch: LeaderEpoch::default(),
        log,
    };
    let request = ReplaceRemoteLogRequest {
        change: change.encode(),
    };
    call(quorum, async |channel| {
        RollbackClient::new(channel).replace_remote_log(request).await
    })
    .await
}

async fn call(
    quorum: &Quorum,
    send: impl AsyncFnOnce(Channel) -> Result<tonic::Response<AcceptReply>, tonic::Status>,
) -> Result<(), CliError> {
    let Some(active) = quorum.active() else {
        return Err(CliError::Failed(
            "no controller is active; `millrace explain` names the next step".to_owned(),
        ));
    };
    let reply = controllers::call(active, quorum.conn_config.clone(), REQUEST_TIMEOUT, send).await;
    let reply = reply.map_err(|reason| CliError::Failed(format!("the controller at {active}: {reason}")))?;
    match reply.refusal {
        Some(refusal) => Err(CliError::Failed(refusal.message)),
        None => Ok(()),
    }
}
