//! The controllers of a cluster, found and asked how they are, for what only they can tell.

use ids::ControllerId;
use metadata::feature_update::ControllerFeatures;
use millrace_proto::convert::controller_features;
use millrace_proto::v1::{StatusReply, VoterStatus};

use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::{controllers, describe};
use crate::address::Address;
use crate::error::CliError;

/// Those that answered.
#[derive(Debug)]
pub struct Quorum {
    /// How they are reached.
    pub conn_config: ConnectionConfig,
    /// At least one; the active one first, then who has the most.
    pub members: Vec<(Address, StatusReply)>,
}

impl Quorum {
    /// Those that are named, else those that a broker is configured with; and whom they know.
    ///
    /// # Errors
    /// When none answers.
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

    /// Where the active one is.
    pub fn active(&self) -> Option<&Address> {
        self.members
            .iter()
            .find(|(_, reply)| reply.active)
            .map(|(address, _)| address)
    }

    /// What everybody runs who has a vote or is to get one: as it says now, else as it told the active one last.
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
