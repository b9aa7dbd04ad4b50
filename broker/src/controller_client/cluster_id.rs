//! Fetches the cluster ID from the controllers when the log directories do not have one.
//!
//! This module must not give up. A broker that starts before its controllers waits for them (BC-049).

use std::sync::Arc;
use std::time::Duration;

use host::Clock;
use millrace_proto::v1::StatusRequest;
use millrace_proto::v1::metadata_client::MetadataClient;
use tracing::{debug, info};

use super::ControllerClient;

const RETRY_BACKOFF: Duration = Duration::from_millis(100);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Retries until a controller returns its cluster ID.
pub async fn fetch_cluster_id(controllers: &Arc<ControllerClient>, clock: &dyn Clock) -> String {
    info!("waiting for a controller to report the cluster ID");
    loop {
        let address = controllers.any();
        let reason = match query_controller(controllers, &address).await {
            Ok(cluster_id) => {
                controllers.record_reachable();
                return cluster_id;
            }
            Err(reason) => reason,
        };
        debug!(%address, why = %reason, "cannot get the cluster ID from a controller");
        let now = clock.now();
        controllers.record_unreachable(&address, &reason, now);
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

/// Returns one controller's cluster ID, or the reason that it is unavailable.
async fn query_controller(controllers: &ControllerClient, address: &str) -> Result<String, String> {
    let channel = controllers.channel(address);
    let mut client = MetadataClient::new(channel);
    match tokio::time::timeout(STATUS_TIMEOUT, client.status(StatusRequest {})).await {
        Ok(Ok(status)) if !status.get_ref().cluster_id.is_empty() => Ok(status.into_inner().cluster_id),
        Ok(Ok(_)) => Err("the controller does not know its cluster ID yet".to_owned()),
        Ok(Err(status)) => Err(super::describe_status(&status)),
        Err(_) => Err(format!("no response within {} s", STATUS_TIMEOUT.as_secs())),
    }
}
