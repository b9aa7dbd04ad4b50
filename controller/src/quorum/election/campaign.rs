//! Decides whether this member may stand for election and vote. openraft would allow both on whatever the disk holds,
//! but a lost or restored disk has less than the member acknowledged.
//!
//! A member stands only if the newest membership that it knows lists its current directory as a voter. So a controller
//! on a new disk that has replicated only the first entries, in which it may have been the sole voter, does not lead
//! alone. After startup, a member neither stands nor votes until the other controllers have reported their log ends or
//! a leader has caught it up. For a while after that, it votes for no candidate whose log is behind a peer's.

use std::sync::atomic::Ordering;
use std::time::Duration;

use grpc::v1;
use ids::ControllerId;
use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftLogStorage;

use super::rollback_check::{LastLogId, PeerLogState, RollbackCheck, WaitPhase};
use crate::quorum::raft_node::RaftNode;
use crate::quorum::types::{LogId, Peer, RaftMetrics, is_leader, raft_id};

/// Controllers that start together all respond within this time after the first majority.
const PEER_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The controller with the newest log wins an election within this time, if it can.
const NEWEST_LEADER_TIMEOUT: Duration = Duration::from_secs(5);

impl RaftNode {
    /// Enables elections on this member only while it may stand. Runs until it is dropped.
    pub(crate) async fn run_vote_guard(&self) {
        tokio::join!(self.gate_elections(), self.advance_wait_phases());
    }

    /// Keeps this member from standing for election again. A stopping leader whose transfer fails could otherwise be
    /// elected just before it exits, and the other voters would wait for its new lease.
    pub fn withdraw_from_elections(&self) {
        self.has_withdrawn.store(true, Ordering::Relaxed);
        self.raft.runtime_config().elect(false);
    }

    async fn gate_elections(&self) {
        let mut metrics = self.raft.metrics();
        let mut rollback_check = self.vote_guard.rollback_check();
        let mut quarantine = self.is_quarantined.subscribe();
        loop {
            let (is_voter, leads) = {
                let raft_metrics = metrics.borrow_watched();
                (self.is_voter_in(&raft_metrics), is_leader(&raft_metrics))
            };
            if leads {
                self.vote_guard.mark_verified();
            }
            rollback_check.mark_unchanged();
            let is_quarantined = *quarantine.borrow_and_update();
            let is_willing = !is_quarantined && !self.has_withdrawn.load(Ordering::Relaxed);
            let may_campaign = is_voter && is_willing && self.may_vote_for(self.last_log_id().await);
            let runtime_config = self.raft.runtime_config();
            // Setting the switch wakes the Raft core, whose new metrics would wake this loop again.
            if runtime_config.is_elect_enabled() != may_campaign {
                runtime_config.elect(may_campaign);
            }
            tokio::select! {
                changed = metrics.changed() => if changed.is_err() {
                    return;
                },
                // These senders live as long as this member.
                _ = rollback_check.changed() => {}
                _ = quarantine.changed() => {}
            }
        }
    }

    /// Returns true if the newest known membership lists this directory as a voter.
    fn is_voter_in(&self, raft_metrics: &RaftMetrics) -> bool {
        let membership = raft_metrics.membership_config.membership();
        let me = self.peers.me();
        let own = |peer: &Peer| peer.directory == self.peers.directory();
        membership.voter_ids().any(|voter| voter == me) && membership.get_node(&me).is_some_and(own)
    }

    /// Returns true if the startup check allows voting for a candidate whose log ends at `last`.
    pub(crate) fn may_vote_for(&self, last: Option<LogId>) -> bool {
        self.vote_guard.allows(last.map(to_last_log_id))
    }

    /// Returns the ID of the last entry in this member's log.
    pub(crate) async fn last_log_id(&self) -> Option<LogId> {
        // The state is in memory, so this cannot fail.
        self.store.clone().get_log_state().await.ok()?.last_log_id
    }

    /// Returns true if the newest known membership lists this member as a voter.
    pub(crate) fn is_voter(&self) -> bool {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        self.is_voter_in(&raft_metrics)
    }

    /// Returns the position of the last log entry, for peers that run their rollback check.
    pub(crate) async fn log_position(&self) -> Option<v1::LogPosition> {
        let LastLogId(term, index) = to_last_log_id(self.last_log_id().await?);
        Some(v1::LogPosition { term, index })
    }

    /// Records another controller's probe reply, or `None` if it did not respond or belongs to another cluster.
    pub(crate) async fn record_probe(&self, id: ControllerId, reply: Option<&v1::ProbeReply>) {
        let peer_state = reply.map(|reply| PeerLogState {
            last: reply.last.map(|last| LastLogId(last.term, last.index)),
            is_leader: reply.leads_live_quorum,
        });
        let own = self.last_log_id().await.map(to_last_log_id);
        let theirs = peer_state.and_then(|peer_state| peer_state.last);
        let named = reply.into_iter().flat_map(|reply| &reply.voters);
        let others = named.filter_map(|voter| u64::try_from(voter.id).ok());
        let others: Vec<u64> = others.filter(|id| *id != self.peers.me()).collect();
        self.vote_guard.update(|rollback_check| {
            if own < theirs && !others.is_empty() {
                rollback_check.update_peers(theirs, others);
            }
            rollback_check.record_response(raft_id(id), peer_state);
        });
    }

    async fn advance_wait_phases(&self) {
        let mut rollback_check = self.vote_guard.rollback_check();
        // The sender lives as long as this member.
        let _ = rollback_check.wait_for(RollbackCheck::has_majority).await;
        tokio::time::sleep(PEER_RESPONSE_TIMEOUT).await;
        self.vote_guard
            .update(|rollback_check| rollback_check.advance_phase(WaitPhase::NewestLog));
        tokio::time::sleep(NEWEST_LEADER_TIMEOUT).await;
        self.vote_guard
            .update(|rollback_check| rollback_check.advance_phase(WaitPhase::MajorityOnly));
    }
}

fn to_last_log_id(last: LogId) -> LastLogId {
    LastLogId(last.leader_id.term, last.index)
}
