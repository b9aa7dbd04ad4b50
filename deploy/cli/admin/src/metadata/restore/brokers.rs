//! The calls that concern the brokers: collects their inventories, accepts the rollback, and waits until they serve.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::controllers;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use grpc::v1::rollback_client::RollbackClient;
use grpc::v1::{AcceptRequest, CollectRequest, Inventory, RefusalKind};
use ids::BrokerId;
use metadata::image::Image;

/// The time for a call, besides any wait that the request specifies.
const RPC_TIMEOUT: Duration = Duration::from_secs(30);
/// The controllers' limit for the inventories of all brokers.
const INVENTORIES_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// Returns the inventories of the brokers that reach this controller within `timeout`.
///
/// # Errors
/// Fails if the controller does not respond.
pub async fn collect(
    (address, config): (&Address, &ConnectionConfig),
    cluster_id: &str,
    expected: &BTreeSet<BrokerId>,
    timeout: Duration,
) -> Result<Vec<Inventory>, CliError> {
    let request = CollectRequest {
        cluster_id: cluster_id.to_owned(),
        expected: expected.iter().map(|id| id.0).collect(),
        timeout_ms: timeout.as_millis().try_into().unwrap_or(u32::MAX),
    };
    let send = async |channel| {
        let mut client = RollbackClient::new(channel).max_decoding_message_size(INVENTORIES_BYTES_MAX);
        client.collect(request).await
    };
    let call = controllers::call(address, config.clone(), timeout + RPC_TIMEOUT, send);
    let reason = || "the brokers have not all reported their logs".to_owned();
    let reply = WaitReporter::start().report_during(reason, call).await;
    Ok(reply
        .map_err(|reason| CliError::Failed(format!("{address}: {reason}")))?
        .inventories)
}

/// Sends the acceptance to the active controller. It is retried, because the quorum may elect a new leader meanwhile.
///
/// # Errors
/// Fails if the controller rejects the request, or none accepts it within `timeout`. That error advises `next_command`.
pub async fn accept(
    config: &ConnectionConfig,
    request: &AcceptRequest,
    timeout: Duration,
    next_command: &str,
) -> Result<(), CliError> {
    let mut retry = Retry::every(5 * RETRY_BACKOFF)
        .with_timeout(timeout)
        .with_progress();
    loop {
        let Some(reason) = try_accept(config, request).await? else {
            return Ok(());
        };
        if retry.is_exhausted() {
            return Err(CliError::Failed(format!(
                "the rollback is not accepted yet: {reason}; run `{next_command}` without a file, with the same \
                 connection options"
            )));
        }
        retry.backoff_with_reason(async || reason).await;
    }
}

/// Returns the reason to try again, if there is one.
async fn try_accept(config: &ConnectionConfig, request: &AcceptRequest) -> Result<Option<String>, CliError> {
    let quorum = Quorum::discover(config, config.brokers.clone()).await?;
    let Some(active) = quorum.active() else {
        return Ok(Some("no controller is active".to_owned()));
    };
    let send = async |channel| RollbackClient::new(channel).accept(request.clone()).await;
    match controllers::call(active, config.clone(), RPC_TIMEOUT, send)
        .await
        .map(|reply| reply.refusal)
    {
        Err(reason) => Ok(Some(reason)),
        Ok(None) => Ok(None),
        Ok(Some(refusal)) if matches!(refusal.kind(), RefusalKind::NotActive | RefusalKind::Unavailable) => {
            Ok(Some(refusal.message))
        }
        Ok(Some(refusal)) => Err(CliError::Failed(refusal.message)),
    }
}

/// Follows the metadata until these brokers serve and no election is deferred, or until the timeout. Returns the last image.
///
/// # Errors
/// Fails if no controller serves the metadata.
pub async fn wait_until_serving(
    config: &ConnectionConfig,
    brokers: &BTreeSet<BrokerId>,
    timeout: Duration,
) -> Result<Image, CliError> {
    let quorum = Quorum::discover(config, config.brokers.clone()).await?;
    let mut history = MetadataHistory::open(&quorum, HistoryDepth::Latest).await?;
    while history.next_step().await?.is_some() {}
    history.until = None;
    let follow = async {
        while !is_serving(&history.image, brokers) {
            history.next_step().await?;
        }
        Ok::<(), CliError>(())
    };
    let reason = || "the brokers are rejoining".to_owned();
    // The caller reports what is missing after a timeout.
    if let Ok(result) = WaitReporter::start()
        .report_during(reason, tokio::time::timeout(timeout, follow))
        .await
    {
        result?;
    }
    Ok(history.image)
}

/// Returns true if these brokers are unfenced, and no election is deferred.
pub fn is_serving(image: &Image, brokers: &BTreeSet<BrokerId>) -> bool {
    let is_unfenced = |id: &BrokerId| image.brokers.get(id).is_some_and(|broker| !broker.fenced);
    image.rollback.deferred.is_empty() && brokers.iter().all(is_unfenced)
}
