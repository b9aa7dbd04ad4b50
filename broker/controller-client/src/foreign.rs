//! Keeps this broker away from controllers of another cluster that respond at a known address.
//!
//! Every call names the broker's cluster, and a foreign controller's rejection counts like a refused connection. This
//! module must not stop trying an address, because the right controller may return to it.

use std::time::Duration;

use grpc::cluster_identity::{ClusterIdentity, is_foreign_rejection};
use grpc::v1;
use tonic::Status;
use tracing::warn;

use super::ControllerClient;

/// Shorter than the time after which the metadata loader abandons a stream.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

impl ControllerClient {
    /// Sets the cluster that this broker belongs to.
    pub fn set_identity(&self, identity: ClusterIdentity) {
        self.identity.send_replace(Some(identity));
    }

    /// Waits until the broker knows its cluster, and returns it.
    pub async fn identity(&self) -> ClusterIdentity {
        let mut chosen = self.identity.subscribe();
        // The sender lives as long as `self`.
        let chosen = chosen
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|chosen| chosen.clone());
        let mut identity = chosen.unwrap_or_default();
        identity.founding_id = self.followed_founding_id().or(identity.founding_id);
        identity
    }

    /// Returns the founding ID of the cluster whose metadata this broker has followed, if any.
    pub fn followed_founding_id(&self) -> Option<String> {
        self.lineage.get()?.followed()?.founding
    }

    /// Returns the identity to require for the session and the metadata stream. If its quorum was replaced, the broker
    /// requires none. The checks of its cluster ID and lineage then let it rejoin, or report the next step.
    pub async fn required_identity(&self) -> ClusterIdentity {
        let identity = self.identity().await;
        if self.is_quorum_replaced() {
            ClusterIdentity::default()
        } else {
            identity
        }
    }

    /// Returns true if no known address has a controller of this cluster, and either all addresses are foreign or one
    /// foreign cluster has a majority of them.
    pub fn is_quorum_replaced(&self) -> bool {
        let state = self.state.lock();
        let known: Vec<&String> = self.configured.iter().chain(&state.discovered).collect();
        let foreign: Vec<&String> = known
            .iter()
            .filter_map(|address| state.foreign.get(*address))
            .collect();
        let failing = known
            .iter()
            .filter(|address| state.failing.contains(**address))
            .count();
        let is_majority =
            |one: &&String| known.len() < 2 * foreign.iter().filter(|other| *other == one).count();
        foreign.len() + failing == known.len() && (failing == 0 || foreign.iter().any(is_majority))
    }

    /// Compares the identity of the controller at `address` with this broker's. Returns the difference, if any.
    pub(crate) async fn check_identity(&self, address: &str, theirs: &ClusterIdentity) -> Option<String> {
        let difference = self.identity().await.difference(theirs);
        self.set_foreign(address, difference.as_deref());
        difference
    }

    /// Queries the controller at `address` to find out if it belongs to another cluster.
    pub async fn is_foreign(&self, address: &str) -> bool {
        match self.query_status(address, STATUS_TIMEOUT).await {
            Ok(reply) => self.check_identity(address, &(&reply).into()).await.is_some(),
            Err(_) => false,
        }
    }

    /// Checks the first message of a metadata stream. The controller cannot detect a foreign broker without logs.
    pub fn check_hello(
        &self,
        address: &str,
        required: &ClusterIdentity,
        hello: &v1::Hello,
    ) -> Result<(), Status> {
        let difference = required.difference(&ClusterIdentity {
            cluster_id: hello.cluster_id.clone(),
            founding_id: hello.founding.clone(),
        });
        self.set_foreign(address, difference.as_deref());
        difference.map_or(Ok(()), |difference| Err(Status::aborted(difference)))
    }

    /// Records whether a call failed because the controller is foreign.
    pub fn record_call_error(&self, address: &str, status: &Status) {
        self.set_foreign(address, is_foreign_rejection(status).then(|| status.message()));
        if !is_foreign_rejection(status) {
            self.state.lock().failing.insert(address.to_owned());
        }
    }

    /// Records why the controller at `address` is foreign, or that it is not known to be. Warns of each new reason.
    pub fn set_foreign(&self, address: &str, difference: Option<&str>) {
        let mut state = self.state.lock();
        state.failing.remove(address);
        let Some(difference) = difference else {
            state.foreign.remove(address);
            return;
        };
        let before = state.foreign.insert(address.to_owned(), difference.to_owned());
        drop(state);
        if before.as_deref() != Some(difference) {
            warn!(%address, why = difference, "a controller belongs to another cluster and is ignored");
        }
    }
}

#[cfg(test)]
mod tests {
    use config::ControllerAddress;

    use super::*;

    #[test]
    fn foreign_majority_replaces_the_quorum_only_if_the_other_addresses_fail() {
        let address = |port| ControllerAddress {
            id: None,
            host: "c".into(),
            port,
        };
        let controllers = ControllerClient::new(&[1, 2, 3].map(address), None);
        let refused = Status::unavailable("connection refused");
        controllers.set_foreign("c:1", Some("restored"));
        controllers.record_call_error("c:2", &refused);
        controllers.record_call_error("c:3", &refused);
        assert!(!controllers.is_quorum_replaced(), "one stranger during an outage");
        controllers.set_foreign("c:2", Some("a third cluster"));
        assert!(!controllers.is_quorum_replaced());
        controllers.set_foreign("c:2", Some("restored"));
        assert!(controllers.is_quorum_replaced());
        controllers.set_foreign("c:3", None);
        assert!(!controllers.is_quorum_replaced());
    }

    #[tokio::test]
    async fn identity_is_required_until_every_known_controller_is_foreign() {
        let configured = ControllerAddress {
            id: None,
            host: "old".into(),
            port: 1,
        };
        let controllers = ControllerClient::new(&[configured], None);
        let ours = ClusterIdentity {
            cluster_id: "ours".into(),
            founding_id: None,
        };
        controllers.set_identity(ours.clone());
        controllers.update_voters(&[v1::ControllerAddress {
            id: 2,
            address: "new:1".into(),
        }]);

        controllers.set_foreign("old:1", Some("another ID"));
        assert_eq!(controllers.required_identity().await, ours);
        controllers.set_foreign("new:1", Some("another ID"));
        assert_eq!(controllers.required_identity().await, ClusterIdentity::default());
        controllers.record_call_error("new:1", &Status::unavailable("connection refused"));
        assert_eq!(controllers.required_identity().await, ours);
    }
}
