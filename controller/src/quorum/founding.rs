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

use super::member::Quorum;
use super::probing::{Found, ask_servers, look_for_all};
use super::types::Peer;

const ASK_INTERVAL: Duration = Duration::from_millis(100);
/// After so long it is told what is waited for.
const PATIENCE: Duration = Duration::from_secs(10);

impl Quorum {
    /// Founds the cluster if that falls to this node; returns when the cluster is founded, by whomever.
    ///
    /// # Errors
    /// The disk's, when the cluster's id cannot be kept.
    pub async fn found(&self) -> io::Result<()> {
        let mut founding = std::pin::pin!(self.found_when_all_are_new());
        if let Ok(founded) = tokio::time::timeout(PATIENCE, &mut founding).await {
            return founded;
        }
        tracing::warn!(
            reached_at = self.addressing.contacts().own,
            "this controller belongs to no quorum yet. One that exists must have a leader that reaches it; a new one begins \
             when all of controller.quorum.voters answer, or without that key all of controller.quorum.bootstrap.servers"
        );
        founding.await
    }

    async fn found_when_all_are_new(&self) -> io::Result<()> {
        let contacts = self.addressing.contacts();
        // Its quorum may have grown since it was configured, and its disk be lost: the others call it then.
        if self.store.is_pristine() && contacts.listed.len().max(contacts.servers.len()) == 1 {
            tokio::time::sleep(2 * self.timing.election_longest).await;
        }
        let lowest = contacts.listed.keys().next();
        let mut ticks = tokio::time::interval(ASK_INTERVAL);
        while self.store.is_pristine() {
            ticks.tick().await;
            if lowest.is_some_and(|lowest| *lowest != self.addressing.controller_id()) {
                continue;
            }
            let Some((members, keep_founding)) = self.all_pristine().await else {
                continue;
            };
            let drawn = || Uuid::from_random_bits(self.draw()).to_string();
            if keep_founding && self.addressing.founding().is_none() {
                self.addressing.take_founding(&drawn())?;
            }
            let held = self.addressing.cluster_id();
            let cluster_id = held.unwrap_or_else(drawn);
            self.addressing.take_cluster_id(&cluster_id)?;
            let voters = members.len();
            match self.raft.initialize(members).await {
                Ok(()) => {
                    // Some member is of a release that does not keep it: the cluster does without.
                    self.addressing.take_founding("")?;
                    // Nobody could know better: it is named in the only entry there is.
                    self.raft.runtime_config().elect(true);
                    tracing::info!(cluster_id, voters, "cluster founded");
                }
                Err(error) => tracing::debug!(%error, "founding was refused"),
            }
        }
        Ok(())
    }

    fn draw(&self) -> u128 {
        u128::from(self.entropy.next_u64()) << 64 | u128::from(self.entropy.next_u64())
    }

    /// The members to found with, if all are there and new and this one is their first, and whether each of them keeps what is
    /// drawn then.
    async fn all_pristine(&self) -> Option<(BTreeMap<u64, Peer>, bool)> {
        let (mut members, mut keep_founding) = (BTreeMap::new(), true);
        for Found { address, reply } in self.founders().await? {
            if !reply.pristine {
                return None;
            }
            keep_founding &= reply.founding.is_some();
            let directory = reply.directory;
            members.insert(u64::try_from(reply.id).ok()?, Peer { address, directory });
        }
        let is_first = members.values().next()?.directory == self.addressing.directory();
        is_first.then_some((members, keep_founding))
    }

    /// What each of the configured controllers says, if all answer and nobody has a log.
    async fn founders(&self) -> Option<Vec<Found>> {
        let (addressing, contacts) = (&self.addressing, self.addressing.contacts());
        let mut servers = ask_servers(addressing).await;
        let others = addressing.whereabouts().others();
        let mut others: BTreeMap<_, _> = look_for_all(addressing, others).collect().await;
        let has_a_log =
            |found: &Found| !found.reply.pristine && addressing.may_belong(&found.reply.cluster_id);
        if others.values().chain(&servers).flatten().any(has_a_log) {
            return None;
        }
        let own = Some(Found {
            address: contacts.own.clone(),
            reply: self.answer_probe(&v1::ProbeRequest::default()).await,
        });
        if !contacts.listed.is_empty() {
            others.insert(addressing.controller_id(), own);
            return contacts.listed.keys().map(|id| others.remove(id)?).collect();
        }
        if contacts.servers.contains(&contacts.own) {
            servers.push(own);
        } else if matches!(contacts.servers.as_slice(), [only] if !is_loopback(only)) {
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
