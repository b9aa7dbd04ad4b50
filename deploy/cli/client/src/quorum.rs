//! Discovers the controllers and queries their status, for information that brokers do not have.

use cli_io::address::Address;
use cli_io::error::CliError;
use findings::Finding;
use grpc::convert::controller_features;
use grpc::v1::{StatusReply, VoterStatus};
use ids::ControllerId;
use metadata::feature_update::ControllerFeatures;

use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::controller_set::{ControllerQuery, ControllerSet};
use super::quorum_status;

/// The controllers of this cluster that responded.
#[derive(Debug)]
pub struct Quorum {
    pub conn_config: ConnectionConfig,
    /// Never empty. Sorted with the active controller first, then by highest committed offset.
    pub members: Vec<(Address, StatusReply)>,
}

impl Quorum {
    /// Queries the given controllers, or those in a broker's configuration if none are given, and any others that they
    /// report.
    ///
    /// # Errors
    /// Fails if no controller of the cluster responds.
    pub async fn discover(
        conn_config: &ConnectionConfig,
        addresses: Vec<Address>,
    ) -> Result<Quorum, CliError> {
        let query = controller_query(conn_config, addresses).await?;
        Quorum::new(&query, &query.run().await)
    }

    /// Creates the quorum from the responses to `query`.
    ///
    /// # Errors
    /// Fails if no controller of the cluster has responded.
    pub fn new(query: &ControllerQuery, controllers: &ControllerSet) -> Result<Quorum, CliError> {
        let replies = controllers.replies();
        let mut members: Vec<_> = replies.map(|(at, reply)| (at.clone(), reply.clone())).collect();
        members.sort_by_key(|(_, reply)| std::cmp::Reverse((reply.active, reply.committed_end, reply.term)));
        if !members.is_empty() {
            let conn_config = query.conn_config.clone();
            return Ok(Quorum { conn_config, members });
        }
        let summary = if controllers.is_rejected() {
            "no controller accepts this command, which connects to the controllers directly"
        } else if controllers.foreign.is_empty() {
            "no controller responds. This command connects to the controllers directly: run it on a \
                 host that can reach them and, with TLS, as a principal in super.users"
        } else if controllers.is_ambiguous {
            "the controllers belong to different clusters"
        } else {
            "no controller of the broker's cluster responds"
        };
        let findings = findings::rules::of_quorum(&quorum_status::summarize(controllers));
        let lines = std::iter::once(summary.to_owned()).chain(findings.iter().flat_map(Finding::lines));
        Err(CliError::Failed(lines.collect::<Vec<_>>().join("\n")))
    }

    /// Returns the connection settings with the addresses of these controllers.
    pub fn addresses(&self) -> ConnectionConfig {
        self.conn_config
            .with_brokers(self.members.iter().map(|(address, _)| address.clone()).collect())
    }

    /// Returns the address of the active controller.
    pub fn active(&self) -> Option<&Address> {
        self.members
            .iter()
            .find(|(_, reply)| reply.active)
            .map(|(address, _)| address)
    }

    /// Returns the feature levels that each voter and learner supports: from its own response if there is one,
    /// otherwise as it last reported them to the active controller.
    pub fn supported_features(&self) -> ControllerFeatures {
        let (_, best) = &self.members[0];
        let levels = |voter: &VoterStatus| match self.members.iter().find(|(_, reply)| reply.id == voter.id) {
            Some((_, reply)) => Some(controller_features(&reply.features)),
            None => (!voter.features.is_empty()).then(|| controller_features(&voter.features)),
        };
        best.voters
            .iter()
            .chain(&best.learners)
            .map(|voter| (ControllerId(voter.id), levels(voter)))
            .collect()
    }
}

/// Returns a query for these controllers or, if none are given, for those of a bootstrap broker.
///
/// # Errors
/// Fails if no broker reports the addresses.
pub async fn controller_query(
    conn_config: &ConnectionConfig,
    addresses: Vec<Address>,
) -> Result<ControllerQuery, CliError> {
    if !addresses.is_empty() {
        return Ok(ControllerQuery::new(conn_config.with_brokers(addresses)));
    }
    let query = async { ControllerQuery::from_broker(&mut Client::connect(conn_config).await?).await };
    query.await.map_err(|reason: CliError| {
        CliError::Failed(format!(
            "{reason}\nspecify the controller addresses with --controllers"
        ))
    })
}
