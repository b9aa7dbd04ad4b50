//! What the active controller knows of the quorum.
//!
//! Must not: take the word of a controller that is not active.

use std::time::Duration;

use millrace_proto::v1::metadata_client::MetadataClient;
use millrace_proto::v1::{StatusReply, StatusRequest};
use tracing::debug;

use super::ControllerClient;
use super::forwarding::ControllerTimeout;

/// How long the active controller is looked for.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// One attempt may take this long.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Between two attempts.
const BACKOFF: Duration = Duration::from_millis(30);

/// Asks the controllers until one answers that is active.
///
/// # Errors
/// [`ControllerTimeout`] when none was in half a minute.
pub async fn query_active(controllers: &ControllerClient) -> Result<StatusReply, ControllerTimeout> {
    tokio::time::timeout(DISCOVERY_TIMEOUT, find_active(controllers))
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
        tokio::time::sleep(BACKOFF).await;
    }
}

async fn attempt(controllers: &ControllerClient, address: &str) -> Result<StatusReply, tonic::Status> {
    let channel = controllers.channel(address);
    let mut client = MetadataClient::new(channel);
    tokio::time::timeout(ATTEMPT_TIMEOUT, client.status(StatusRequest {}))
        .await
        .map_err(|_| tonic::Status::deadline_exceeded("the controller did not respond in time"))?
        .map(tonic::Response::into_inner)
}
