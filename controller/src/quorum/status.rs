//! What a member knows of the quorum and of its own place in it.
//!
//! Facts only, read from the consensus library's metrics. Must not decide who is active: the driver does.

use std::time::Duration;

use bytes::Bytes;
use controller_core::voters::members::{DesiredRole, MemberRole, QuorumMembers};
use ids::{ControllerId, Term};
use openraft::ServerState;
use openraft::async_runtime::{Instant, WatchReceiver};

use super::membership::caught_up::last_response_at;
use super::membership::encoding::decode_members;
use super::raft_node::RaftNode;
use super::types::{RaftMetrics, TypeConfig, position, raft_id, wire_id};

/// What a member does at present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftRole {
    /// It leads the term.
    Leader,
    /// It follows, or looks for a leader.
    Follower,
    /// It stands for election.
    Candidate,
    /// It takes everything and has no vote.
    Learner,
}

impl RaftRole {
    /// For people.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Learner => "learner",
        }
    }
}

/// One look at the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumStatus {
    /// This member's.
    pub role: RaftRole,
    /// The newest term known.
    pub term: Term,
    /// Leader of the term, with its configured or known address.
    pub leader: Option<(ControllerId, String)>,
    /// The last position in this node's log.
    pub log_end: u64,
    /// How long ago the last message was sent that a majority acknowledged to this leader; a sole voter acknowledges
    /// itself all the time.
    pub acknowledged_ago: Option<Duration>,
}

impl QuorumStatus {
    /// The term that this node leads, if it leads.
    #[must_use]
    pub fn leader_term(&self) -> Option<Term> {
        (self.role == RaftRole::Leader).then_some(self.term)
    }
}

/// A member of the quorum as the status shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: ControllerId,
    /// Whether it has a vote, or is still learning.
    pub is_voter: bool,
    /// Whether it has lost its vote at an operator's word.
    pub is_removed: bool,
    /// Whether it is to have a vote, unlike one that only observes.
    pub is_desired_voter: bool,
    /// host:port.
    pub address: String,
    /// Base64url id of its data directory.
    pub directory: String,
    /// How far it is.
    pub progress: ReplicationProgress,
}

/// How far a member is. Nothing is known of the others by whoever does not lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicationProgress {
    /// The position up to which it is known to hold the log.
    pub matched: Option<u64>,
    /// How long ago it answered last; zero for the leader itself.
    pub last_response_ago: Option<Duration>,
    /// How long ago it last had everything that was in the log when it was asked before.
    pub caught_up_ago: Option<Duration>,
}

/// Wakes up when the standing may have changed.
pub struct StatusChanges {
    metrics: openraft::alias::WatchReceiverOf<TypeConfig, RaftMetrics>,
}

impl StatusChanges {
    /// Waits for the next change. Never returns once the consensus core has ended: [`RaftNode::wait_for_failure`] tells.
    pub async fn changed(&mut self) {
        if self.metrics.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl RaftNode {
    /// How it stands now.
    pub fn status(&self) -> QuorumStatus {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        let is_leader = raft_metrics.state == ServerState::Leader && raft_metrics.vote.committed;
        let role = match raft_metrics.state {
            ServerState::Leader if is_leader => RaftRole::Leader,
            ServerState::Candidate | ServerState::Leader => RaftRole::Candidate,
            ServerState::Follower => RaftRole::Follower,
            ServerState::Learner | ServerState::Shutdown => RaftRole::Learner,
        };
        QuorumStatus {
            role,
            term: Term(raft_metrics.current_term),
            leader: raft_metrics
                .current_leader
                .map(|id| ControllerId(wire_id(id)))
                .map(|id| (id, self.address_of(id).unwrap_or_default())),
            log_end: raft_metrics.last_log_index.map_or(0, |index| index + 1),
            acknowledged_ago: is_leader.then(|| self.acknowledged_ago(&raft_metrics)).flatten(),
        }
    }

    /// For whom this member voted in the newest term, or whom it follows.
    pub fn voted_for(&self) -> Option<ControllerId> {
        let vote = self.store.vote()?;
        Some(ControllerId(wire_id(vote.leader_id.voted_for)))
    }

    /// The last batch in this member's log, committed or not.
    pub fn last_batch(&self) -> Option<Bytes> {
        self.store.last_batch()
    }

    /// Wakes up when the standing may have changed.
    pub fn watch_status(&self) -> StatusChanges {
        StatusChanges {
            metrics: self.raft.metrics(),
        }
    }

    /// Whether this node leads a majority of live voters, `without` not counted among the living.
    pub(super) fn leads_live_quorum(&self, without: Option<u64>) -> bool {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        raft_metrics.state == ServerState::Leader
            && raft_metrics.vote.committed
            && self.has_responsive_majority(&raft_metrics, without)
    }

    fn acknowledged_ago(&self, raft_metrics: &RaftMetrics) -> Option<Duration> {
        let mut voters = raft_metrics.membership_config.voter_ids();
        if voters.next() == Some(self.peers.me()) && voters.next().is_none() {
            return Some(Duration::ZERO);
        }
        raft_metrics.last_quorum_acked.as_ref().map(|sent| sent.elapsed())
    }

    fn has_responsive_majority(&self, raft_metrics: &RaftMetrics, without: Option<u64>) -> bool {
        let voters: Vec<u64> = raft_metrics.membership_config.voter_ids().collect();
        let live = voters
            .iter()
            .filter(|id| Some(**id) != without)
            .filter(|id| self.is_responsive(raft_metrics, **id))
            .count();
        voters.len() < 2 * live
    }

    /// Whether a member answers this leader's heartbeats.
    pub(super) fn is_responsive(&self, raft_metrics: &RaftMetrics, id: u64) -> bool {
        id == self.peers.me()
            || last_response_at(raft_metrics, id)
                .is_some_and(|last| last.elapsed() < self.timing.election_timeout_max)
    }

    pub(super) fn address_of(&self, id: ControllerId) -> Option<String> {
        self.peers.address_book().address(id).cloned()
    }

    /// The seats, as they are committed.
    pub fn committed_members(&self) -> QuorumMembers {
        decode_members(
            self.raft
                .metrics()
                .borrow_watched()
                .committed_membership_config
                .membership(),
        )
    }

    /// Remembers who has caught up. To be called whenever something may have changed.
    pub fn update_progress(&self) {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        self.caught_up.lock().update(&raft_metrics);
    }

    /// The members, by the last membership that is committed: one that is not may still come to nothing.
    pub fn member_statuses(&self) -> Vec<MemberStatus> {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        decode_members(raft_metrics.committed_membership_config.membership())
            .into_iter()
            .map(|(id, member)| MemberStatus {
                id,
                is_voter: member.role == MemberRole::Voter,
                is_desired_voter: member.desired_role == DesiredRole::Vote,
                is_removed: member.role != MemberRole::Voter && member.desired_role == DesiredRole::Removed,
                address: self.address_of(id).unwrap_or(member.address),
                directory: member.directory,
                progress: self.progress_of(&raft_metrics, raft_id(id)),
            })
            .collect()
    }

    fn progress_of(&self, raft_metrics: &RaftMetrics, id: u64) -> ReplicationProgress {
        if raft_metrics.state != ServerState::Leader || !raft_metrics.vote.committed {
            return ReplicationProgress::default();
        }
        if id == self.peers.me() {
            return ReplicationProgress {
                matched: Some(raft_metrics.last_log_index.map_or(0, |index| index + 1)),
                last_response_ago: Some(Duration::ZERO),
                caught_up_ago: Some(Duration::ZERO),
            };
        }
        let matched = raft_metrics
            .replication
            .as_ref()
            .and_then(|progress| progress.get(&id));
        ReplicationProgress {
            matched: Some(position(matched.copied().flatten())),
            last_response_ago: last_response_at(raft_metrics, id).map(|last| last.elapsed()),
            caught_up_ago: self.caught_up.lock().last_caught_up(id).map(|at| at.elapsed()),
        }
    }
}
