//! Bootstraps a new cluster. There is no format step: the configured controller with the lowest ID bootstraps it once
//! all have reported that they are uninitialized. The configured controllers are `controller.quorum.voters` or, if that
//! is not set, the bootstrap servers.
//!
//! This module must not bootstrap twice: a controller that knows of a peer with a log never bootstraps.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use config::split_host_port;
use futures::StreamExt;
use grpc::v1;
use ids::Uuid;

use crate::metadata_dir::random_u128;
use crate::quorum::raft_node::RaftNode;
use crate::quorum::transport::probe::{ProbeResult, locate_all, probe_bootstrap_servers};
use crate::quorum::types::Peer;

const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// The time after which the controller logs what it is waiting for.
const BOOTSTRAP_WARN_TIMEOUT: Duration = Duration::from_secs(10);

impl RaftNode {
    /// Bootstraps the cluster if this node is responsible for that. Returns once any node has bootstrapped it.
    ///
    /// # Errors
    /// I/O errors when the cluster ID cannot be stored.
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
        // The quorum may have grown since this node was configured, and its disk may be lost. Give the others time to
        // contact it.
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
            let random_id = || Uuid::generate(|| random_u128(self.entropy.as_ref())).to_string();
            if supports_founding_id && self.peers.founding_id().is_none() {
                self.peers.adopt_founding_id(&random_id())?;
            }
            let current = self.peers.cluster_id();
            let cluster_id = current.unwrap_or_else(random_id);
            self.peers.adopt_cluster_id(&cluster_id)?;
            let voters = members.len();
            match self.raft.initialize(members).await {
                Ok(()) => {
                    // If a member's release does not support founding IDs, the cluster has none.
                    self.peers.adopt_founding_id("")?;
                    // No rollback is possible: the only entry lists this node as a voter.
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

    /// Returns the initial members if all responded, all are uninitialized and this node is the first. The flag is true
    /// if all support founding IDs.
    async fn initial_members(&self) -> Option<(BTreeMap<u64, Peer>, bool)> {
        let mut members = BTreeMap::new();
        let mut supports_founding_id = true;
        for ProbeResult { address, reply, .. } in self.probe_initial_voters().await? {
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

    /// Returns the probe replies of the configured controllers, if all respond and none has a log.
    async fn probe_initial_voters(&self) -> Option<Vec<ProbeResult>> {
        let peers = &self.peers;
        let quorum_config = self.peers.quorum_config();
        let mut servers = probe_bootstrap_servers(peers).await;
        let others = peers.address_book().others();
        let mut others: BTreeMap<_, _> = locate_all(peers, others).collect().await;
        let has_log = |probe: &ProbeResult| !probe.reply.pristine && probe.foreign_reason.is_none();
        if others.values().chain(&servers).flatten().any(has_log) {
            return None;
        }
        let own = Some(ProbeResult::new(
            quorum_config.advertised_address.clone(),
            self.handle_probe(&v1::ProbeRequest::default()).await,
        ));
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
            // A single name for all controllers sometimes resolves to the controller itself.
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
