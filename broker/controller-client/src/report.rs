//! Builds the broker's report for `millrace status`, whose caller may be unable to connect to the controllers.
//!
//! This module must not evaluate the responses of the controllers. The tool does, so that it reaches the same result
//! through a broker as it does directly.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::{RelayedStatus, StatusRequest};

use super::{ControllerClient, describe_status};

/// Two rounds of requests must end within the five seconds that the tool waits.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

impl ControllerClient {
    /// Queries every known controller, and then the others that the controllers of `cluster_id` list.
    pub async fn relay_statuses(&self, cluster_id: &str) -> Vec<RelayedStatus> {
        let known = self.known_addresses();
        let mut relayed = join_all(known.iter().map(|address| self.relay_status(address))).await;
        let replies = relayed.iter().filter_map(|one| one.status.as_ref());
        let listed: BTreeSet<String> = replies
            .filter(|reply| reply.cluster_id == cluster_id)
            .flat_map(|reply| reply.others.iter().filter(|other| !reply.removed.contains(other)))
            .map(|other| other.address.clone())
            .filter(|address| !known.contains(address))
            .collect();
        relayed.extend(join_all(listed.iter().map(|address| self.relay_status(address))).await);
        relayed
    }

    async fn relay_status(&self, address: &str) -> RelayedStatus {
        let mut client = MetadataClient::new(self.channel(address));
        let response = task::timeout(STATUS_TIMEOUT, client.status(StatusRequest {})).await;
        let (status, error) = match response {
            Ok(Ok(reply)) => (Some(reply.into_inner()), String::new()),
            Ok(Err(status)) => (None, describe_status(&status)),
            Err(_) => (None, format!("no response within {} s", STATUS_TIMEOUT.as_secs())),
        };
        RelayedStatus {
            address: address.to_owned(),
            status,
            error,
        }
    }
}
