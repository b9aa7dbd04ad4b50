//! How a cluster begins, and how a controller that lost its disk comes back.
//!
//! No format step: the configured controller with the lowest id founds the cluster, once all configured controllers
//! have answered that they are pristine. A controller that comes back with another data directory is a new
//! incarnation: the leader takes the old one out of the membership, lets the new one learn everything, and gives it
//! its vote back. Must not change the membership while another change is open; must not found twice.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use metadata::ids::ControllerId;
use metadata::uuid::Uuid;
use millrace_proto::v1;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;

use super::addressing::{raft_id, wire_id};
use super::member::Quorum;
use super::probing::probe;
use super::types::Peer;

const ASK_INTERVAL: Duration = Duration::from_millis(100);
const REPAIR_INTERVAL: Duration = Duration::from_millis(500);
/// A snapshot of hundreds of MiB may have to be learned first.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(120);

/// What a controller is in the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Place {
    Voter(Peer),
    Learner(Peer),
    Outside,
}

impl Quorum {
    /// Founds the cluster if that falls to this node; returns when the cluster is founded, by whomever.
    ///
    /// # Errors
    /// The disk's, when the cluster's id cannot be kept.
    pub async fn found(&self) -> io::Result<()> {
        let lowest = self.addressing.voters().keys().next().copied();
        let mut ticks = tokio::time::interval(ASK_INTERVAL);
        while self.store.is_pristine() {
            ticks.tick().await;
            if lowest != Some(self.addressing.me()) {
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

    /// The members to found with, if every configured controller is there and new, and whether each of them keeps what is
    /// drawn then.
    async fn all_pristine(&self) -> Option<(BTreeMap<u64, Peer>, bool)> {
        let (mut members, mut keep_founding) = (BTreeMap::new(), true);
        for (id, address) in self.addressing.voters() {
            let directory = if *id == self.addressing.me() {
                self.addressing.directory().to_owned()
            } else {
                let reply = probe(&self.addressing, *id, address).await?;
                if !reply.pristine || reply.id != wire_id(*id) {
                    return None;
                }
                keep_founding &= reply.founding.is_some();
                reply.directory
            };
            let address = address.clone();
            members.insert(*id, Peer { address, directory });
        }
        Some((members, keep_founding))
    }

    /// Sees to it that every configured controller has a vote, on the disk that it has now, and that this one uses its own
    /// only while it may: for as long as it is polled.
    pub async fn keep_membership(&self) {
        tokio::join!(self.keep_suffrage(), self.keep_votes());
    }

    /// Gives every configured controller its vote whenever this node leads. A change that was begun by an earlier leader is
    /// carried on.
    async fn keep_votes(&self) {
        let mut ticks = tokio::time::interval(REPAIR_INTERVAL);
        let mut was_halfway = false;
        loop {
            ticks.tick().await;
            if !self.leads_live_quorum(None) {
                continue;
            }
            // At the second look: whoever began it may just be about to finish it.
            let is_halfway = self.is_halfway();
            if std::mem::replace(&mut was_halfway, is_halfway) && is_halfway {
                self.finish_change().await;
            }
            for id in self.addressing.voters().keys().copied() {
                let place = self.place_of(id);
                let moved = match &place {
                    Place::Voter(peer) | Place::Learner(peer) => {
                        self.addressing.take_replaced(id, &peer.directory)
                    }
                    Place::Outside => false,
                };
                if (moved || !matches!(place, Place::Voter(_))) && self.leads_live_quorum(Some(id)) {
                    self.take_back(id, place, moved).await;
                }
            }
        }
    }

    /// A change of the voters has two entries. Where the lead was lost between them nobody writes the second, and until then
    /// the old voters need a majority as well as the new ones: of two old ones neither could go.
    fn is_halfway(&self) -> bool {
        let known = self.raft.metrics().borrow_watched().membership_config.clone();
        1 < known.membership().get_joint_config().len()
    }

    /// Who loses his vote by it stays a learner, or he would never hear of it.
    async fn finish_change(&self) {
        let second = self
            .raft
            .change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), true);
        // Otherwise the next look finds it open again.
        if let Ok(Ok(_)) = tokio::time::timeout(REPAIR_INTERVAL, second).await {
            tracing::info!("a change of the voters that was left halfway is finished");
        }
    }

    fn place_of(&self, id: u64) -> Place {
        let metrics = self.raft.metrics();
        let seen = metrics.borrow_watched();
        let membership = seen.membership_config.membership();
        match membership.get_node(&id) {
            Some(peer) if membership.voter_ids().any(|voter| voter == id) => Place::Voter(peer.clone()),
            Some(peer) => Place::Learner(peer.clone()),
            None => Place::Outside,
        }
    }

    /// The controller as it is now, if it may begin as a learner: a new one, or one that began to learn from an earlier
    /// leader. One that has a vote by what it knows itself may belong to a quorum of its own.
    async fn new_incarnation(&self, id: u64) -> Option<Peer> {
        let address = self.addressing.voters().get(&id)?.clone();
        let reply = probe(&self.addressing, id, &address).await?;
        let is_ours = Some(&reply.cluster_id) == self.addressing.cluster_id().as_ref();
        let is_new = reply.pristine && (is_ours || reply.cluster_id.is_empty());
        let is_learning = is_ours && reply.is_learning;
        ((is_new || is_learning) && reply.id == wire_id(id)).then_some(Peer {
            address,
            directory: reply.directory,
        })
    }

    /// Whether a learner is still there on that disk: one that is not would be waited for, or given a vote that nobody casts.
    async fn answers_as(&self, id: u64, peer: &Peer) -> bool {
        let address = self.addressing.voters().get(&id).unwrap_or(&peer.address);
        let reply = probe(&self.addressing, id, address).await;
        reply.is_some_and(|reply| reply.directory == peer.directory)
    }

    /// Gives one controller its vote back: the old incarnation goes, the new one learns everything, then it votes.
    async fn take_back(&self, id: u64, place: Place, moved: bool) {
        let peer = match &place {
            Place::Learner(peer) if !moved => self.answers_as(id, peer).await.then(|| peer.clone()),
            _ => self.new_incarnation(id).await,
        };
        let Some(peer) = peer else {
            return;
        };
        tracing::info!(controller = id, %peer, "taking a controller back");
        let only = BTreeSet::from([id]);
        let change = async {
            match place {
                Place::Voter(_) => {
                    let removal = ChangeMembers::RemoveVoters(only.clone());
                    self.raft.change_membership(removal, false).await?;
                }
                Place::Learner(_) if moved => {
                    let removal = ChangeMembers::RemoveNodes(only.clone());
                    self.raft.change_membership(removal, false).await?;
                }
                Place::Learner(_) | Place::Outside => {}
            }
            self.raft.add_learner(id, peer, true).await?;
            let promotion = ChangeMembers::AddVoterIds(only);
            self.raft.change_membership(promotion, true).await
        };
        match tokio::time::timeout(CHANGE_TIMEOUT, change).await {
            Ok(Ok(_)) => tracing::info!(controller = id, "controller has its vote again"),
            Ok(Err(error)) => tracing::warn!(controller = id, %error, "a controller was not taken back"),
            Err(_) => tracing::warn!(controller = id, "a controller does not catch up"),
        }
    }

    /// What this node tells one that asks before it decides how to start.
    pub(super) async fn answer_probe(&self, asked: &v1::ProbeRequest) -> v1::ProbeReply {
        let held = self.addressing.cluster_id().unwrap_or_default();
        let same_cluster = asked.cluster_id.is_empty() || asked.cluster_id == held;
        let asker = raft_id(ControllerId(asked.sender.max(0)));
        let (pristine, votes) = (self.store.is_pristine(), self.has_a_vote());
        v1::ProbeReply {
            cluster_id: held,
            id: self.addressing.controller_id().0,
            directory: self.addressing.directory().to_owned(),
            pristine,
            leads_live_quorum: same_cluster && self.leads_live_quorum(Some(asker)),
            acknowledged: self.addressing.acknowledged_by(asker, &asked.directory),
            last: self.log_position().await.filter(|_| votes),
            is_learning: !pristine && !votes,
            founding: Some(self.addressing.founding().unwrap_or_default()),
        }
    }
}
