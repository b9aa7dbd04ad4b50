//! Chooses the cluster that a controller on an empty disk joins, if several respond at its configured addresses.
//!
//! Without this check, the first leader to send a message would get the controller. This module must not adopt an
//! identity: it only rejects the other clusters' messages.

use grpc::cluster_identity::{ClusterIdentity, ClusterTally};
use grpc::v1;

use super::address_book::QuorumConfig;

/// What a controller without a log knows about the clusters around it.
#[derive(Debug)]
pub struct ClusterChoice {
    configured: Vec<String>,
    tally: ClusterTally,
    /// True once every configured address was probed.
    has_probed_all: bool,
}

impl ClusterChoice {
    /// Creates a choice between the clusters at the configured addresses.
    pub fn new(quorum_config: &QuorumConfig) -> ClusterChoice {
        let configured = quorum_config
            .static_voters
            .values()
            .chain(&quorum_config.bootstrap_servers);
        ClusterChoice {
            configured: configured.cloned().collect(),
            tally: ClusterTally::default(),
            has_probed_all: false,
        }
    }

    /// Records a probe reply, or `None` if the address did not respond or is known to be foreign.
    pub fn record(&mut self, address: &str, reply: Option<&v1::ProbeReply>) {
        match reply.filter(|reply| !reply.pristine && self.configured.iter().any(|known| known == address)) {
            Some(reply) => {
                let identity = ClusterIdentity {
                    cluster_id: reply.cluster_id.clone(),
                    founding_id: reply.founding.clone().filter(|id| !id.is_empty()),
                };
                let voters = reply.voters.iter().map(|voter| voter.address.clone());
                self.tally.record(address, identity, voters);
            }
            None => self.tally.forget(address),
        }
    }

    /// Records the end of a round of probes.
    pub fn finish_round(&mut self) {
        self.has_probed_all = true;
    }

    /// Returns the reason not to join the sender's cluster now, if there is one.
    pub fn rejection_reason(&self, message: &v1::Addressed) -> Option<String> {
        let sender = ClusterIdentity {
            cluster_id: message.cluster_id.clone(),
            founding_id: Some(message.founding.clone()).filter(|id| !id.is_empty()),
        };
        let has_majority = self.configured.len() < 2 * self.tally.count(&sender, &self.configured);
        if !self.has_probed_all && !has_majority {
            return Some("this controller has not probed its configured controllers yet".into());
        }
        let difference = self.tally.best(&self.configured)?.0.difference(&sender)?;
        Some(format!(
            "this controller is configured for another cluster than the sender: {difference}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(founding: &str, voters: &[&str]) -> v1::ProbeReply {
        let voter = |address: &&str| v1::ControllerAddress {
            id: 0,
            address: (*address).to_owned(),
        };
        v1::ProbeReply {
            cluster_id: "same".into(),
            founding: Some(founding.into()),
            voters: voters.iter().map(voter).collect(),
            ..v1::ProbeReply::default()
        }
    }

    fn joins(choice: &ClusterChoice, founding: &str) -> bool {
        let message = v1::Addressed {
            cluster_id: "same".into(),
            founding: founding.into(),
            ..v1::Addressed::default()
        };
        choice.rejection_reason(&message).is_none()
    }

    #[test]
    fn empty_controller_joins_the_configured_quorum_even_if_a_stranger_responds_first() {
        let all = ["a:1", "b:1", "me:1"];
        let mut choice = ClusterChoice::new(&QuorumConfig {
            bootstrap_servers: all.map(str::to_owned).into(),
            ..QuorumConfig::default()
        });
        choice.record("a:1", Some(&reply("stranger", &["a:1"])));
        assert!(!joins(&choice, "stranger"));

        choice.record("b:1", Some(&reply("ours", &all)));
        choice.finish_round();

        assert!(!joins(&choice, "stranger"));
        assert!(joins(&choice, "ours"));
    }
}
