//! Probes other controllers outside of Raft: whether they lead, whether they are uninitialized, and what they know
//! about the sender.
//!
//! This module must not decide what a reply means for the membership.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt};
use ids::ControllerId;
use millrace_proto::v1::quorum_client::QuorumClient;
use millrace_proto::{convert, v1};
use net::ChannelTimeouts;
use tonic::Status;

use super::peers::{Dialer, PeerRegistry};
use crate::quorum::storage::open::RaftStorage;

const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
const CHANNEL_TIMEOUTS: ChannelTimeouts = ChannelTimeouts {
    connect: RESPONSE_TIMEOUT,
    keep_alive: None,
};
/// The number of times that the rollback check probes an unresponsive peer.
const ATTEMPTS: usize = 3;

/// A controller's probe reply, and the address that it came from.
#[derive(Clone, Debug)]
pub struct ProbeResult {
    pub address: String,
    pub reply: v1::ProbeReply,
}

/// Returns true if a controller leads a majority that does not include this node. Only then may this node replace a
/// damaged store.
pub async fn peers_have_leader(peers: &PeerRegistry) -> bool {
    probe_bootstrap_servers(peers).await;
    let others = peers.address_book().others();
    let leads = |(_, probe): (_, Option<ProbeResult>)| async {
        probe.is_some_and(|probe| probe.reply.leads_live_quorum)
    };
    locate_all(peers, others).any(leads).await
}

/// Returns the evidence if a peer knows that this starting controller's directory was restored from an older copy.
pub async fn detect_rollback(peers: &PeerRegistry, storage: &RaftStorage) -> Option<String> {
    if storage.is_uninitialized() {
        return None;
    }
    let current = storage.log_state();
    peers.address_book().set_members(storage.members());
    probe_bootstrap_servers(peers).await;
    let mut responded = BTreeSet::new();
    // A closed port fails immediately, but a busy machine may need more than one timeout.
    for _ in 0..ATTEMPTS {
        let unresponsive = &peers.address_book().others() - &responded;
        let mut probes = locate_all(peers, unresponsive);
        while let Some((id, probe)) = probes.next().await {
            let Some(probe) = probe else { continue };
            responded.insert(id);
            if let Some(reason) = probe
                .reply
                .acknowledged
                .and_then(|acknowledged| current.rollback_reason(&acknowledged))
            {
                return Some(reason);
            }
        }
    }
    None
}

/// Returns the directory ID of the process that responds at `address` as controller `me`, if any.
pub async fn probe_directory(dial: &Dialer, me: ControllerId, address: &str) -> Option<String> {
    let anonymous = v1::ProbeRequest {
        sender: me.0,
        ..v1::ProbeRequest::default()
    };
    let reply = send_probe(anonymous, dial, address).await.ok()?;
    (reply.id == me.0).then_some(reply.directory)
}

/// Probes every other bootstrap server for its identity and its known peers.
pub async fn probe_bootstrap_servers(peers: &PeerRegistry) -> Vec<Option<ProbeResult>> {
    let servers = peers.quorum_config().other_bootstrap_servers();
    join_all(servers.map(|server| probe(peers, None, server))).await
}

/// Locates these controllers concurrently, and yields each result as soon as it is available.
pub fn locate_all(
    peers: &PeerRegistry,
    ids: BTreeSet<ControllerId>,
) -> impl Stream<Item = (ControllerId, Option<ProbeResult>)> + Unpin {
    let locate_one = |id| async move { (id, locate(peers, id).await) };
    ids.into_iter().map(locate_one).collect::<FuturesUnordered<_>>()
}

/// Probes every known address of a controller. If several processes respond with its ID, prefers the one in the
/// membership. Among its addresses, prefers the configured one, then the one that it advertises.
async fn locate(peers: &PeerRegistry, id: ControllerId) -> Option<ProbeResult> {
    let addresses: BTreeSet<String> = peers.address_book().addresses(id).cloned().collect();
    let responses = join_all(addresses.iter().map(|address| probe(peers, Some(id), address))).await;
    let responses: Vec<ProbeResult> = responses
        .into_iter()
        .flatten()
        .filter(|probed| probed.reply.id == id.0)
        .collect();
    let mut address_book = peers.address_book();
    for address in addresses {
        if !responses.iter().any(|probed| probed.address == address) {
            address_book.forget_address(id, address);
        }
    }
    let matches_member = |probed: &ProbeResult| {
        address_book
            .member(id)
            .is_none_or(|member| member.directory == probed.reply.directory)
    };
    let best = responses.into_iter().max_by_key(|probed| {
        let is_listed = peers.quorum_config().static_voters.get(&id) == Some(&probed.address);
        let belongs = peers.accepts_cluster_id(&probed.reply.cluster_id);
        (
            belongs,
            matches_member(probed),
            is_listed,
            probed.address == probed.reply.address,
        )
    })?;
    if matches_member(&best) {
        address_book.confirm_address(id, best.address.clone());
    }
    Some(best)
}

/// Probes an address and learns the peers in the reply. Authentication failures are logged here, because a starting
/// node may never get beyond probing.
async fn probe(peers: &PeerRegistry, expected: Option<ControllerId>, address: &str) -> Option<ProbeResult> {
    let request = v1::ProbeRequest {
        cluster_id: peers.cluster_id().unwrap_or_default(),
        sender: peers.controller_id().0,
        directory: peers.directory().to_owned(),
        address: peers.quorum_config().advertised_address.clone(),
        features: convert::supported_features(),
    };
    let responded = send_probe(request, peers.dialer(), address).await;
    let name = expected.map_or_else(|| address.to_owned(), |id| id.to_string());
    let reply = responded
        .map_err(|status| peers.report_failure(&name, &status))
        .ok()?;
    if peers.accepts_cluster_id(&reply.cluster_id) {
        let mut address_book = peers.address_book();
        address_book.set_supported_features(
            ControllerId(reply.id),
            convert::controller_features(&reply.features),
        );
        // A bootstrap server's name may stand for several controllers.
        let own = Some(reply.address.as_str()).filter(|own| !own.is_empty());
        if expected.is_none() {
            address_book.learn(ControllerId(reply.id), own.unwrap_or(address));
        }
        for voter in reply.voters.iter().filter(|voter| voter.id != reply.id) {
            address_book.learn_indirectly(ControllerId(voter.id), &voter.address);
        }
    }
    let address = address.to_owned();
    Some(ProbeResult { address, reply })
}

async fn send_probe(
    request: v1::ProbeRequest,
    dial: &Dialer,
    address: &str,
) -> Result<v1::ProbeReply, Status> {
    let mut client = QuorumClient::new(dial(address, CHANNEL_TIMEOUTS));
    let response = tokio::time::timeout(RESPONSE_TIMEOUT, client.probe(request)).await;
    let late = |_| Status::deadline_exceeded("the probe timed out");
    Ok(response.map_err(late)??.into_inner())
}
