//! Questions to other controllers, outside of the consensus library: whether they lead, whether they are new, what they know
//! of the one that asks.
//!
//! Must not decide what an answer means for a membership.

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

use super::addressing::{Addressing, Dial};
use super::opened::Opened;

const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
const PATIENCE: ChannelTimeouts = ChannelTimeouts {
    connect: ANSWER_TIMEOUT,
    keep_alive: None,
};
/// How often one that does not answer is asked whether it knows better.
const ATTEMPTS: usize = 3;

/// A controller that has answered.
#[derive(Clone, Debug)]
pub struct Found {
    /// Where.
    pub address: String,
    /// What.
    pub reply: v1::ProbeReply,
}

/// Whether some controller leads a majority that this node is no part of: only then may it set a damaged store aside and start
/// over.
pub async fn others_lead(addressing: &Addressing) -> bool {
    ask_servers(addressing).await;
    let others = addressing.whereabouts().others();
    let leads =
        |(_, found): (_, Option<Found>)| async { found.is_some_and(|found| found.reply.leads_live_quorum) };
    look_for_all(addressing, others).any(leads).await
}

/// Why the directory of a controller that begins is an older state of itself, if another controller knows that it is.
pub async fn put_back(addressing: &Addressing, opened: &Opened) -> Option<String> {
    if opened.is_pristine() {
        return None;
    }
    let held = opened.held();
    addressing.whereabouts().seat(opened.seats());
    ask_servers(addressing).await;
    let mut answered = BTreeSet::new();
    // Who does not listen is known at once; a busy machine may take longer than one answer does.
    for _ in 0..ATTEMPTS {
        let silent = &addressing.whereabouts().others() - &answered;
        let mut asked = look_for_all(addressing, silent);
        while let Some((id, found)) = asked.next().await {
            let Some(found) = found else { continue };
            answered.insert(id);
            if let Some(why) = found
                .reply
                .acknowledged
                .and_then(|known| held.falls_short_of(&known))
            {
                return Some(why);
            }
        }
    }
    None
}

/// The directory of the process that answers at an address as controller `me`, if one does.
pub async fn who_answers(dial: &Dial, me: ControllerId, address: &str) -> Option<String> {
    let anonymous = v1::ProbeRequest {
        sender: me.0,
        ..v1::ProbeRequest::default()
    };
    let reply = ask(anonymous, dial, address).await.ok()?;
    (reply.id == me.0).then_some(reply.directory)
}

/// Asks every other bootstrap server who it is and whom it knows.
pub async fn ask_servers(addressing: &Addressing) -> Vec<Option<Found>> {
    let servers = addressing.contacts().other_servers();
    join_all(servers.map(|server| probe(addressing, None, server))).await
}

/// Looks for these controllers all at once; each is told as soon as it is found, or not.
pub fn look_for_all(
    addressing: &Addressing,
    ids: BTreeSet<ControllerId>,
) -> impl Stream<Item = (ControllerId, Option<Found>)> + Unpin {
    let look = |id| async move { (id, look_for(addressing, id).await) };
    ids.into_iter().map(look).collect::<FuturesUnordered<_>>()
}

/// Asks wherever a controller may be. Of several that answer under its id it is the one that has the seat; of several ways to
/// it the configured one, else the one that it names itself.
async fn look_for(addressing: &Addressing, id: ControllerId) -> Option<Found> {
    let places: BTreeSet<String> = addressing.whereabouts().places(id).cloned().collect();
    let answers = join_all(places.iter().map(|place| probe(addressing, Some(id), place))).await;
    let answers: Vec<Found> = answers
        .into_iter()
        .flatten()
        .filter(|found| found.reply.id == id.0)
        .collect();
    let mut known = addressing.whereabouts();
    for place in places {
        if !answers.iter().any(|found| found.address == place) {
            known.miss(id, place);
        }
    }
    let is_seated = |found: &Found| {
        known
            .seat_of(id)
            .is_none_or(|seat| seat.directory == found.reply.directory)
    };
    let best = answers.into_iter().max_by_key(|found| {
        let is_listed = addressing.contacts().listed.get(&id) == Some(&found.address);
        let belongs = addressing.may_belong(&found.reply.cluster_id);
        (
            belongs,
            is_seated(found),
            is_listed,
            found.address == found.reply.address,
        )
    })?;
    if is_seated(&best) {
        known.find(id, best.address.clone());
    }
    Some(best)
}

/// Asks at an address, and takes note of whom the answer names. That this node is not let in is told: one that begins may never
/// come further than to ask.
async fn probe(addressing: &Addressing, expected: Option<ControllerId>, address: &str) -> Option<Found> {
    let request = v1::ProbeRequest {
        cluster_id: addressing.cluster_id().unwrap_or_default(),
        sender: addressing.controller_id().0,
        directory: addressing.directory().to_owned(),
        address: addressing.contacts().own.clone(),
        features: convert::supported_features(),
    };
    let answered = ask(request, addressing.dial(), address).await;
    let name = expected.map_or_else(|| address.to_owned(), |id| id.to_string());
    let reply = answered
        .map_err(|status| addressing.note_lost(&name, &status))
        .ok()?;
    if addressing.may_belong(&reply.cluster_id) {
        let mut known = addressing.whereabouts();
        known.hear_release(
            ControllerId(reply.id),
            convert::controller_features(&reply.features),
        );
        // A bootstrap server's name may stand for several controllers.
        let own = Some(reply.address.as_str()).filter(|own| !own.is_empty());
        if expected.is_none() {
            known.hear(ControllerId(reply.id), own.unwrap_or(address));
        }
        for voter in reply.voters.iter().filter(|voter| voter.id != reply.id) {
            known.overhear(ControllerId(voter.id), &voter.address);
        }
    }
    let address = address.to_owned();
    Some(Found { address, reply })
}

async fn ask(request: v1::ProbeRequest, dial: &Dial, address: &str) -> Result<v1::ProbeReply, Status> {
    let mut client = QuorumClient::new(dial(address, PATIENCE));
    let answered = tokio::time::timeout(ANSWER_TIMEOUT, client.probe(request)).await;
    let late = |_| Status::deadline_exceeded("no answer");
    Ok(answered.map_err(late)??.into_inner())
}
