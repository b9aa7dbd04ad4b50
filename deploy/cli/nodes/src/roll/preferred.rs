//! Gives leadership back to the preferred replicas after a rolling restart.

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::controllers;
use cli_client::quorum::Quorum;
use cli_io::error::CliError;
use grpc::v1::admin_client::AdminClient;
use grpc::v1::{ElectLeadersRequest, ElectionKind};

const TIMEOUT_MS: u16 = 60_000;

/// Runs a preferred leader election for all partitions, and returns the number whose leader changed.
///
/// # Errors
/// No controller is active, or it rejects the election.
pub async fn restore_preferred_leaders(controllers: &ConnectionConfig) -> Result<usize, CliError> {
    let failed = |reason| {
        CliError::Failed(format!(
            "cannot elect the preferred leaders: {reason}; run the same command again"
        ))
    };
    let quorum = Quorum::discover(controllers, controllers.brokers.clone()).await?;
    let request = ElectLeadersRequest {
        kind: ElectionKind::Preferred.into(),
        timeout_ms: TIMEOUT_MS.into(),
        ..Default::default()
    };
    // The reply lists every partition whose leader changed.
    let send = async |channel| {
        AdminClient::new(channel)
            .max_decoding_message_size(usize::MAX)
            .elect_leaders(request)
            .await
    };
    let reply = controllers::call(
        &quorum.members[0].0,
        controllers.clone(),
        Duration::from_millis(TIMEOUT_MS.into()),
        send,
    )
    .await
    .map_err(failed)?;
    match reply.refusal {
        Some(refusal) => Err(failed(refusal.message)),
        None => Ok(reply
            .elections
            .iter()
            .filter(|election| election.refused.is_none())
            .count()),
    }
}
