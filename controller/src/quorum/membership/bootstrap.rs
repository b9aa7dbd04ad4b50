//! How a cluster begins. No format step: of the configured controllers the one with the lowest id founds it, once all have
//! answered that they are pristine. They are `controller.quorum.voters`, or without that the bootstrap servers.
//!
//! Must not found twice: nobody does who has heard of a controller with a log.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use futures::StreamExt;
use ids::Uuid;
use metadata::config::split_host_port;
use millrace_proto::v1;

use crate::quorum::raft_node::RaftNode;
use crate::quorum::transport::probe::{ProbeResult, locate_all, probe_bootstrap_servers};
use crate::quorum::types::Peer;

const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// After so long it is told what is waited for.
const BOOTSTRAP_WARN_TIMEOUT: Duration = Duration::from_secs(10);

impl RaftNode {
    /// Founds the cluster if that falls to this node; returns when the cluster is founded, by whomever.
    ///
    /// # Errors
    /// The disk's, when the cluster's id cannot be kept.
    pub async fn bootstrap(&self) -> io::Result<()> {
        let mut bootstrap = std::pin::pin!(self.bootstrap_when_all_uninitialized());
        if let Ok(result) = tokio::time::timeout(BOOTSTRAP_WARN_TIMEOUT, &mut bootstrap).await {
            return result;
        }
        tracing::warn!(
            reached_at = self.peers.quorum_config().advertised_address,
            "this controller has not joined a quorum yet. To join an existing quorum, its leader must \
             be able to reach this controller. A new quorum is bootstrapped once all of \
             controller.quorum.voters respond or, if that key is not set, all of \
             controller.quorum.bootstrap.servers"
        );
        bootstrap.await
    }

    async fn bootstrap_when_all_uninitialized(&self) -> io::Result<()> {
        let quorum_config = self.peers.quorum_config();
        // Its quorum may have grown since it was configured, and its disk be lost: the others call it then.
        if self.store.is_uninitialized()
            && quorum_config
                .static_voters
                .len()
                .max(quorum_config.bootstrap_servers.len())
                == 1
        {
            tokio::time::sleep(2 * self.timing.election_timeout_max).await;
        }
        let lowest = quorum_config.static_voters.keys().next();
        let mut ticks = tokio::time::interval(PROBE_INTERVAL);
        while self.store.is_uninitialized() {
            ticks.tick().await;
            if lowest.is_some_and(|lowest| *lowest != self.peers.controller_id()) {
                continue;
            }
            let Some((members, supports_founding_id)) = self.initial_members().await else {
                continue;
            };
            let random_id = || Uuid::from_random_bits(self.random_u128()).to_string();
            if supports_founding_id && self.peers.founding_id().is_none() {
                self.peers.adopt_founding_id(&random_id())?;
            }
            let current = self.peers.cluster_id();
            let cluster_id = current.unwrap_or_else(random_id);
            self.peers.adopt_cluster_id(&cluster_id)?;
            let voters = members.len();
            match self.raft.initialize(members).await {
                Ok(()) => {
                    // Some member is of a release that does not keep it: the cluster does without.
                    self.peers.adopt_founding_id("")?;
                    // Nobody could know better: it is named in the only entry there is.
                    self.raft.runtime_config().elect(true);
                    tracing::info!(
                        cluster_id,
                        voters,
                        "cluster founded: this controller bootstrapped a new quorum"
                    );
                }
                Err(error) => tracing::debug!(%error, "cluster bootstrap was rejected"),
            }
        }
        Ok(())
    }

    fn random_u128(&self) -> u128 {
        u128::from(self.entropy.next_u64()) << 64 | u128::from(self.entropy.next_u64())
    }

    /// The members to found with, if all are there and new and this one is their first, and whether each of them keeps what is
    /// drawn then.
    async fn initial_members(&self) -> Option<(BTreeMap<u64, Peer>, bool)> {
        let (mut members, mut supports_founding_id) = (BTreeMap::new(), true);
        for ProbeResult { address, reply } in self.probe_initial_voters().await? {
            if !reply.pristine {
                return None;
            }
            supports_founding_id &= reply.founding.is_some();
            let directory = reply.directory;
            members.insert(u64::try_from(reply.id).ok()?, Peer { address, directory });
        }
        let is_first = members.values().next()?.directory == self.peers.directory();
        is_first.then_some((members, supports_founding_id))
    }

    /// What each of the configured controllers says, if all answer and nobody has a log.
    async fn probe_initial_voters(&self) -> Option<Vec<ProbeResult>> {
        let (peers, quorum_config) = (&self.peers, self.peers.quorum_config());
        let mut servers = probe_bootstrap_servers(peers).await;
        let others = peers.address_book().others();
        let mut others: BTreeMap<_, _> = locate_all(peers, others).collect().await;
        let has_log =
            |probe: &ProbeResult| !probe.reply.pristine && peers.accepts_cluster_id(&probe.reply.cluster_id);
        if others.values().chain(&servers).flatten().any(has_log) {
            return None;
        }
        let own = Some(ProbeResult {
            address: quorum_config.advertised_address.clone(),
            reply: self.handle_probe(&v1::ProbeRequest::default()).await,
        });
        if !quorum_config.static_voters.is_empty() {
            others.insert(peers.controller_id(), own);
            return quorum_config
                .static_voters
                .keys()
                .map(|id| others.remove(id)?)
                .collect();
        }
        if quorum_config
            .bootstrap_servers
            .contains(&quorum_config.advertised_address)
        {
            servers.push(own);
        } else if matches!(quorum_config.bootstrap_servers.as_slice(), [only] if !is_loopback(only)) {
            // One name for all controllers leads each to itself now and then.
            return None;
        }
        servers.into_iter().collect()
    }
}

fn is_loopback(address: &str) -> bool {
    let is_it =
        |host: &str| host == "localhost" || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback());
    split_host_port(address).is_some_and(|(host, _)| is_it(host))
}
