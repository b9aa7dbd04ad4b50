//! Discovers the controllers and queries their status, for information that brokers do not have.

use ids::ControllerId;
use metadata::feature_update::ControllerFeatures;
use millrace_proto::convert::controller_features;
use millrace_proto::v1::{StatusReply, VoterStatus};

use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::{controllers, describe};
use crate::address::Address;
use crate::error::CliError;

/// The controllers that responded.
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
    /// Fails if no controller responds.
    pub async fn discover(
        conn_config: &ConnectionConfig,
        mut addresses: Vec<Address>,
    ) -> Result<Quorum, CliError> {
        if addresses.is_empty() {
            addresses = controllers_from_broker(conn_config).await.map_err(|reason| {
                CliError::Failed(format!(
                    "{reason}\nspecify the controller addresses with --controllers"
                ))
            })?;
        }
        let conn_config = conn_config.with_brokers(addresses);
        let mut responses = controllers::query_statuses(&conn_config).await;
        controllers::query_discovered(&conn_config, &mut responses).await;
        let mut reason = vec![
            "no controller responds. This command connects to the controllers directly: run it on a \
             host that can reach them and, with TLS, as a principal in super.users"
                .to_owned(),
        ];
        let mut members = Vec::new();
        for (address, response) in responses {
            match response {
                Ok(reply) => members.push((address, reply)),
                Err(error) => reason.push(format!("{address}: {error}")),
            }
        }
        members.sort_by_key(|(_, reply)| std::cmp::Reverse((reply.active, reply.committed_end)));
        match members.is_empty() {
            true => Err(CliError::Failed(reason.join("\n"))),
            false => Ok(Quorum { conn_config, members }),
        }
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
        let levels = |it: &VoterStatus| match self.members.iter().find(|(_, reply)| reply.id == it.id) {
            Some((_, reply)) => Some(controller_features(&reply.features)),
            None => (!it.features.is_empty()).then(|| controller_features(&it.features)),
        };
        best.voters
            .iter()
            .chain(&best.learners)
            .map(|it| (ControllerId(it.id), levels(it)))
            .collect()
    }
}

async fn controllers_from_broker(conn_config: &ConnectionConfig) -> Result<Vec<Address>, CliError> {
    let mut client = Client::connect(conn_config).await?;
    let brokers = describe::describe_cluster(&mut client).await?.brokers;
    let found = describe::controller_addresses(&mut client, &brokers).await?;
    found.ok_or_else(|| CliError::Failed("the broker does not report the controller addresses".to_owned()))
}
