//! A member's view of the quorum and of its own role.
//!
//! Only facts from openraft's metrics. This module must not decide which controller is active: the driver does.

use std::time::Duration;

use bytes::Bytes;
use controller_core::voters::members::{DesiredRole, MemberRole, QuorumMembers};
use ids::{ControllerId, Term};
use openraft::ServerState;
use openraft::async_runtime::{Instant, WatchReceiver};

use super::membership::caught_up::last_response_at;
use super::membership::encoding::decode_members;
use super::raft_node::RaftNode;
use super::types::{RaftMetrics, TypeConfig, is_leader, log_end, position, raft_id, wire_id};

const RENEWAL_TIMEOUT: Duration = Duration::from_millis(10);
/// The next pause may begin during an attempt.
const RENEWAL_ATTEMPTS: usize = 3;

/// A member's current Raft role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftRole {
    Leader,
    /// Follows a leader, or waits for one.
    Follower,
    Candidate,
    /// Replicates the log without voting.
    Learner,
}

impl RaftRole {
    /// Returns the role's display name.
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

/// A point-in-time view of the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumStatus {
    /// This member's role.
    pub role: RaftRole,
    /// The newest term known.
    pub term: Term,
    /// Leader of the term, with its configured or known address.
    pub leader: Option<(ControllerId, String)>,
    /// The last position in this node's log.
    pub log_end: u64,
    /// The age of the last message that a majority acknowledged to this leader. Always zero for a sole voter.
    pub acknowledged_ago: Option<Duration>,
}

impl QuorumStatus {
    /// Returns the term that this node leads, if it is the leader.
    #[must_use]
    pub fn leader_term(&self) -> Option<Term> {
        (self.role == RaftRole::Leader).then_some(self.term)
    }
}

/// A member of the quorum as the status shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: ControllerId,
    pub is_voter: bool,
    /// True if an operator removed it from the voters.
    pub is_removed: bool,
    /// True if it should be a voter, unlike an observer.
    pub is_desired_voter: bool,
    /// host:port.
    pub address: String,
    /// Base64url id of its data directory.
    pub directory: String,
    pub progress: ReplicationProgress,
}

/// A member's replication progress. Only the leader knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicationProgress {
    /// The position up to which the member is known to have the log.
    pub matched: Option<u64>,
    /// The time since its last response; zero for the leader itself.
    pub last_response_ago: Option<Duration>,
    /// The time since it last reached the log end of the previous update.
    pub caught_up_ago: Option<Duration>,
}

/// A watch that fires when the quorum status may have changed.
pub struct StatusChanges {
    metrics: openraft::alias::WatchReceiverOf<TypeConfig, RaftMetrics>,
}

impl StatusChanges {
    /// Waits for the next change. Never returns after the Raft core stops; [`RaftNode::wait_for_failure`] reports that.
    pub async fn changed(&mut self) {
        if self.metrics.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl RaftNode {
    /// Returns the current status.
    pub fn status(&self) -> QuorumStatus {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        let is_leader = is_leader(&raft_metrics);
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
            log_end: log_end(&raft_metrics),
            acknowledged_ago: is_leader.then(|| self.acknowledged_ago(&raft_metrics)).flatten(),
        }
    }

    /// Lets a starved leader renew its lease after a pause, before the lease is checked. Followers that extended the lease
    /// need not respond for that, so the wait is short. Returns immediately on any other member.
    pub async fn renew_lease_after_pause(&self) {
        let is_stale = || {
            let age = self.status().acknowledged_ago;
            age.is_some_and(|age| age > self.timing.election_timeout_min)
        };
        let mut changes = self.watch_status();
        for _ in 0..RENEWAL_ATTEMPTS {
            if self.peers.pauses().allowance().is_zero() || !is_stale() {
                return;
            }
            let renewal = async {
                // The process exits if the Raft core has stopped.
                let _ = self.raft.trigger().heartbeat().await;
                while is_stale() {
                    changes.changed().await;
                }
            };
            // After a timeout the caller finds the lease expired.
            let _ = tokio::time::timeout(RENEWAL_TIMEOUT, renewal).await;
        }
    }

    /// Returns the controller that this member voted for, or follows, in the newest term.
    pub fn voted_for(&self) -> Option<ControllerId> {
        let vote = self.store.vote()?;
        Some(ControllerId(wire_id(vote.leader_id.voted_for)))
    }

    /// Returns the last batch in this member's log, committed or not.
    pub fn last_batch(&self) -> Option<Bytes> {
        self.store.last_batch()
    }

    /// Returns a watch on the quorum status.
    pub fn watch_status(&self) -> StatusChanges {
        StatusChanges {
            metrics: self.raft.metrics(),
        }
    }

    /// Returns true if this node leads a majority of responsive voters, not counting `without`.
    pub(super) fn leads_live_quorum(&self, without: Option<u64>) -> bool {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        is_leader(&raft_metrics) && self.has_responsive_majority(&raft_metrics, without)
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

    /// Returns true if a member responds to this leader's heartbeats.
    pub(super) fn is_responsive(&self, raft_metrics: &RaftMetrics, id: u64) -> bool {
        id == self.peers.me()
            || last_response_at(raft_metrics, id)
                .is_some_and(|last| last.elapsed() < self.timing.election_timeout_max)
    }

    pub(super) fn address_of(&self, id: ControllerId) -> Option<String> {
        self.peers.address_book().address(id).cloned()
    }

    /// Returns the committed membership.
    pub fn committed_members(&self) -> QuorumMembers {
        decode_members(
            self.raft
                .metrics()
                .borrow_watched()
                .committed_membership_config
                .membership(),
        )
    }

    /// Updates which followers are caught up. Call it whenever the status may have changed.
    pub fn update_progress(&self) {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        self.caught_up.lock().update(&raft_metrics);
    }

    /// Returns the members of the last committed membership. An uncommitted one may still be discarded.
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
        if !is_leader(raft_metrics) {
            return ReplicationProgress::default();
        }
        if id == self.peers.me() {
            return ReplicationProgress {
                matched: Some(log_end(raft_metrics)),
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
