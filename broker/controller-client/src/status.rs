//! Queries the active controller for the quorum status.
//!
//! This module must not trust the status from a controller that is not active, or belongs to another cluster.

use std::time::Duration;

use grpc::v1::StatusReply;
use server::forwarding::ControllerTimeout;
use tracing::debug;

use super::ControllerClient;

/// The total time to look for the active controller.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(30);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// The pause between attempts.
const BACKOFF: Duration = Duration::from_millis(30);

/// Queries the controllers until the active one responds.
///
/// # Errors
/// [`ControllerTimeout`] after 30 seconds without an active controller.
pub async fn query_active(controllers: &ControllerClient) -> Result<StatusReply, ControllerTimeout> {
    task::timeout(DISCOVERY_TIMEOUT, find_active(controllers))
        .await
        .map_err(|_| ControllerTimeout)
}

async fn find_active(controllers: &ControllerClient) -> StatusReply {
    loop {
        let address = controllers.candidate();
        match attempt(controllers, &address).await {
            Ok(reply) if reply.active => return reply,
            Ok(reply) => controllers.forget_active(&address, reply.leader.as_ref()),
            Err(status) => {
                debug!(%address, %status, "status request to a controller failed; retrying");
                controllers.forget_active(&address, None);
            }
        }
        task::sleep(BACKOFF).await;
    }
}

async fn attempt(controllers: &ControllerClient, address: &str) -> Result<StatusReply, tonic::Status> {
    let reply = controllers.query_status(address, ATTEMPT_TIMEOUT).await?;
    match controllers.check_identity(address, &(&reply).into()).await {
        Some(difference) => Err(tonic::Status::failed_precondition(difference)),
        None => Ok(reply),
    }
}
