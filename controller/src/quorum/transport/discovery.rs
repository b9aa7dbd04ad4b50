//! Peer discovery. A controller without a leader probes all peers, which also sends them its address. A stable quorum
//! sends no probes.
//!
//! This module must not change the membership.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use grpc::{convert, v1};
use ids::ControllerId;
use openraft::async_runtime::{Instant, WatchReceiver};
use openraft::type_config::TypeConfigExt;

use super::conflicts::{Claimant, Conflict};
use super::probe::{locate_all, probe_bootstrap_servers, probe_own_id};
use crate::quorum::election::rollback_check::RollbackCheck;
use crate::quorum::membership::encoding::decode_members;
use crate::quorum::raft_node::RaftNode;
use crate::quorum::types::{TypeConfig, raft_id};

/// The pause between probe rounds.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);

impl RaftNode {
    /// Keeps the address book current. Runs until it is dropped.
    pub(crate) async fn discover_peers(&self) {
        tokio::join!(self.track_membership(), self.probe_peers());
    }

    async fn track_membership(&self) {
        let mut metrics = self.raft.server_metrics();
        // openraft has no membership until it has read the log.
        let mut known = Arc::default();
        loop {
            let current = metrics.borrow_watched().membership_config.clone();
            // The metrics also change with every message from the leader.
            if current != known {
                let members = decode_members(current.membership());
                self.peers.address_book().set_members(members);
                known = current;
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    async fn probe_peers(&self) {
        loop {
            let mut targets = self.peers.address_book().take_to_probe();
            if !self.has_leader() || !self.vote_guard.rollback_check().borrow().is_finished() {
                probe_bootstrap_servers(&self.peers).await;
                targets.extend(self.peers.address_book().others());
            }
            let mut probes = locate_all(&self.peers, targets);
            while let Some((id, probe)) = probes.next().await {
                let probe = probe.filter(|probe| probe.foreign_reason.is_none());
                self.record_probe(id, probe.as_ref().map(|probe| &probe.reply))
                    .await;
            }
            self.vote_guard.update(RollbackCheck::finish_discovery);
            self.peers.cluster_choice().finish_round();
            if self.store.is_uninitialized() {
                probe_own_id(&self.peers).await;
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    /// Records a message from a leader.
    pub(crate) fn record_leader_contact(&self) {
        *self.last_leader_contact.lock() = Some(TypeConfig::now());
    }

    fn has_leader(&self) -> bool {
        let last_contact = *self.last_leader_contact.lock();
        last_contact.is_some_and(|at| at.elapsed() < self.timing.election_timeout_max)
            || self.backoff.is_lease_extended()
            || self.leads_live_quorum(None)
    }

    /// Learns the address of a controller that probes this one, and checks whether it duplicates a member's ID.
    pub(crate) fn record_prober(&self, request: &v1::ProbeRequest) {
        let id = ControllerId(request.sender);
        let mut address_book = self.peers.address_book();
        address_book.learn(id, &request.address);
        let member = address_book.member(id).map(|member| member.directory.clone());
        let Some(directory) = member.filter(|own| !request.directory.is_empty() && *own != request.directory)
        else {
            return;
        };
        if id != self.peers.controller_id() {
            // Every member must know of a duplicate, because any of them may lead when the original restarts.
            address_book.schedule_probe(id);
        } else if directory == self.peers.directory() {
            let address = self.peers.quorum_config().advertised_address.clone();
            let other = Claimant {
                address: request.address.clone(),
                directory: request.directory.clone(),
            };
            let member = Claimant { address, directory };
            self.peers
                .conflicts()
                .record(Conflict::Duplicate { id, member, other });
        }
    }

    /// Returns this node's reply to a probe.
    pub(crate) async fn handle_probe(&self, request: &v1::ProbeRequest) -> v1::ProbeReply {
        let current = self.peers.cluster_id().unwrap_or_default();
        let same_cluster = (request.cluster_id.is_empty() || request.cluster_id == current)
            && self.peers.foreign_reason(&current, &request.founding).is_none();
        let sender = raft_id(ControllerId(request.sender.max(0)));
        if same_cluster {
            let levels = convert::controller_features(&request.features);
            self.peers
                .address_book()
                .set_supported_features(ControllerId(request.sender), levels);
        }
        let uninitialized = self.store.is_uninitialized();
        let votes = self.is_voter();
        let me = self.peers.controller_id();
        let quorum_config = self.peers.quorum_config();
        v1::ProbeReply {
            cluster_id: current,
            id: me.0,
            directory: self.peers.directory().to_owned(),
            pristine: uninitialized,
            leads_live_quorum: same_cluster && self.leads_live_quorum(Some(sender)),
            acknowledged: self.peers.acknowledged_by(sender, &request.directory),
            last: match self.log_position().await {
                Some(position) if votes => Some(position),
                _ => None,
            },
            is_learning: !uninitialized && !votes,
            founding: Some(self.peers.founding_id().unwrap_or_default()),
            address: quorum_config.advertised_address.clone(),
            voters: self.peers.voters(),
            is_listed: quorum_config.static_voters.contains_key(&me),
            auto_join: quorum_config.auto_join,
            features: convert::supported_features(),
        }
    }
}
