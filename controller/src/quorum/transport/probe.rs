//! Probes other controllers outside of Raft: whether they lead, whether they are uninitialized, and what they know
//! about the sender.
//!
//! This module must not decide what a reply means for the membership.

use std::collections::BTreeSet;
use std::time::Duration;

use controller_core::voters::members::QuorumMember;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt};
use grpc::v1::quorum_client::QuorumClient;
use grpc::{convert, v1};
use ids::ControllerId;
use net::ChannelTimeouts;
use tonic::Status;

use super::conflicts::{Claimant, Conflict};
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
    /// Set if the controller belongs to another cluster.
    pub foreign_reason: Option<String>,
    /// True if the process responds at the address that the membership or this node's configuration has for its ID.
    pub is_at_known_address: bool,
}

impl ProbeResult {
    /// Wraps a reply from this node's cluster.
    pub fn new(address: String, reply: v1::ProbeReply) -> ProbeResult {
        ProbeResult {
            address,
            reply,
            foreign_reason: None,
            is_at_known_address: false,
        }
    }

    fn claimant(&self) -> Claimant {
        Claimant {
            address: self.address.clone(),
            directory: self.reply.directory.clone(),
        }
    }
}

/// Returns true if a controller leads a majority that does not include this node. Only then may this node replace a
/// damaged store.
pub async fn peers_have_leader(peers: &PeerRegistry) -> bool {
    probe_bootstrap_servers(peers).await;
    let others = peers.address_book().others();
    let leads = |(_, probe): (_, Option<ProbeResult>)| async {
        probe.is_some_and(|probe| probe.foreign_reason.is_none() && probe.reply.leads_live_quorum)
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
            if probe.foreign_reason.is_none()
                && let Some(reason) = probe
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
    let reply = send_probe(anonymous, dial, address, RESPONSE_TIMEOUT)
        .await
        .ok()?;
    (reply.id == me.0).then_some(reply.directory)
}

/// Probes every other bootstrap server for its identity and its known peers.
pub async fn probe_bootstrap_servers(peers: &PeerRegistry) -> Vec<Option<ProbeResult>> {
    let servers = peers.quorum_config().other_bootstrap_servers();
    join_all(servers.map(|server| probe(peers, None, server))).await
}

/// Probes the address that the quorum has for this controller's ID, if it is another. If a voter runs there, both
/// processes learn of the duplicate.
pub async fn probe_own_id(peers: &PeerRegistry) {
    let address = peers.address_book().take_own_id_address();
    if let Some(address) = address {
        probe(peers, Some(peers.controller_id()), &address).await;
    }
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
/// membership, then the one at the member's address. Among its addresses, prefers the configured one, then the one that
/// it advertises.
async fn locate(peers: &PeerRegistry, id: ControllerId) -> Option<ProbeResult> {
    let addresses: BTreeSet<String> = peers.address_book().addresses(id).cloned().collect();
    let responses = join_all(addresses.iter().map(|address| probe(peers, Some(id), address))).await;
    let mut responses: Vec<ProbeResult> = responses
        .into_iter()
        .flatten()
        .filter(|probed| probed.reply.id == id.0)
        .collect();
    let mut address_book = peers.address_book();
    for address in addresses {
        if !responses
            .iter()
            .any(|probed| probed.address == address && probed.foreign_reason.is_none())
        {
            address_book.forget_address(id, address);
        }
    }
    let member = address_book.member(id).cloned();
    let listed = peers.quorum_config().static_voters.get(&id);
    let known = [listed, member.as_ref().map(|member| &member.address)];
    let at_known = responses
        .iter()
        .filter(|probed| known.contains(&Some(&probed.address)));
    let at_known: Vec<String> = at_known.map(|probed| probed.reply.directory.clone()).collect();
    for probed in &mut responses {
        probed.is_at_known_address = at_known.contains(&probed.reply.directory);
    }
    let matches_member = |probed: &ProbeResult| {
        member
            .as_ref()
            .is_none_or(|member| member.directory == probed.reply.directory)
    };
    responses.sort_by_key(|probed| {
        (
            probed.foreign_reason.is_none(),
            matches_member(probed),
            probed.is_at_known_address,
            listed == Some(&probed.address),
            probed.address == probed.reply.address,
        )
    });
    let best = responses.pop()?;
    if matches_member(&best) && best.foreign_reason.is_none() {
        address_book.confirm_address(id, best.address.clone());
    }
    record_rivals(peers, member.as_ref(), &best, &responses);
    Some(best)
}

/// Records the processes that compete for the ID of `best`, the preferred response.
fn record_rivals(
    peers: &PeerRegistry,
    member: Option<&QuorumMember>,
    best: &ProbeResult,
    others: &[ProbeResult],
) {
    let Some(member) = member else {
        return;
    };
    if best.foreign_reason.is_some() {
        return;
    }
    let id = ControllerId(best.reply.id);
    let mut conflicts = peers.conflicts();
    if best.reply.directory == member.directory || best.is_at_known_address {
        let is_rival = |other: &&ProbeResult| {
            other.foreign_reason.is_none() && other.reply.directory != best.reply.directory
        };
        for other in others.iter().filter(is_rival) {
            let member = best.claimant();
            let other = other.claimant();
            conflicts.record(Conflict::Duplicate { id, member, other });
        }
    } else if member.is_or_will_be_voter() && best.reply.pristine {
        let member = Claimant {
            address: member.address.clone(),
            directory: member.directory.clone(),
        };
        let other = best.claimant();
        conflicts.record(Conflict::Successor { id, member, other });
    }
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
        founding: peers.founding_id().unwrap_or_default(),
    };
    let timeout = RESPONSE_TIMEOUT + peers.pauses().allowance();
    let responded = send_probe(request, peers.dialer(), address, timeout).await;
    let name = expected.map_or_else(|| address.to_owned(), |id| id.to_string());
    let reply = responded
        .map_err(|status| peers.report_failure(&name, &status))
        .inspect_err(|()| peers.cluster_choice().record(address, None))
        .ok()?;
    let foreign_reason = peers.foreign_reason(&reply.cluster_id, reply.founding());
    peers
        .cluster_choice()
        .record(address, foreign_reason.is_none().then_some(&reply));
    if let Some(difference) = foreign_reason.clone() {
        let address = address.to_owned();
        peers
            .conflicts()
            .record(Conflict::Foreign { address, difference });
    } else {
        record_own_duplicate(peers, address, &reply);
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
    Some(ProbeResult {
        foreign_reason,
        ..ProbeResult::new(address.to_owned(), reply)
    })
}

/// Warns the operator of this process if a voter already has its ID.
fn record_own_duplicate(peers: &PeerRegistry, address: &str, reply: &v1::ProbeReply) {
    let id = peers.controller_id();
    let is_member = peers
        .address_book()
        .member(id)
        .is_some_and(|member| member.directory == peers.directory());
    if reply.id == id.0 && reply.directory != peers.directory() && reply.last.is_some() && !is_member {
        let member = Claimant {
            address: address.to_owned(),
            directory: reply.directory.clone(),
        };
        let other = Claimant {
            address: peers.quorum_config().advertised_address.clone(),
            directory: peers.directory().to_owned(),
        };
        peers
            .conflicts()
            .record(Conflict::Duplicate { id, member, other });
    }
}

async fn send_probe(
    request: v1::ProbeRequest,
    dial: &Dialer,
    address: &str,
    timeout: Duration,
) -> Result<v1::ProbeReply, Status> {
    let mut client = QuorumClient::new(dial(address, CHANNEL_TIMEOUTS));
    let response = tokio::time::timeout(timeout, client.probe(request)).await;
    let late = |_| Status::deadline_exceeded("the probe timed out");
    Ok(response.map_err(late)??.into_inner())
}
