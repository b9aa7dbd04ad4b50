//! Whether this member may stand for election and give its vote. The consensus library would let it do both on whatever its
//! disk holds, and a disk that was lost or put back holds less than was promised in its name.
//!
//! It stands only where the newest membership that it knows gives the vote to the directory that it has now: a controller on
//! a new disk that has learnt no more than the first entries, in which it may have been alone, does not lead alone. After a
//! start it neither stands nor votes before the other controllers have said how far they are, or a leader has filled it up;
//! for a while it then supports nobody who has less than one of them.

use std::time::Duration;

use ids::ControllerId;
use millrace_proto::v1;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftLogStorage;

use super::doubt::{Doubt, Patience, Place, Said};
use super::member::Quorum;
use super::types::{LogId, Metrics, Peer, raft_id};

/// Controllers that were started together have all answered so long after the first majority did.
const TIME_TO_ANSWER: Duration = Duration::from_secs(1);
/// Whoever has more than the others leads by then, if it can.
const TIME_TO_LEAD: Duration = Duration::from_secs(5);

impl Quorum {
    /// Lets this member stand for election while it may, and only then: for as long as it is polled.
    pub(super) async fn keep_suffrage(&self) {
        tokio::join!(self.stand_while_allowed(), self.lose_patience());
    }

    async fn stand_while_allowed(&self) {
        let mut metrics = self.raft.metrics();
        let mut doubt = self.suffrage.doubt();
        loop {
            let (is_named, leads) = {
                let seen = metrics.borrow_watched();
                let leads = seen.state == ServerState::Leader && seen.vote.committed;
                (self.is_named_by(&seen), leads)
            };
            if leads {
                self.suffrage.is_beyond_doubt();
            }
            doubt.mark_unchanged();
            let may_stand = is_named && self.supports(self.last().await);
            self.raft.runtime_config().elect(may_stand);
            tokio::select! {
                changed = metrics.changed() => if changed.is_err() {
                    return;
                },
                // Its sender lives as long as this member.
                _ = doubt.changed() => {}
            }
        }
    }

    /// Whether the newest membership known here gives a vote to this directory.
    fn is_named_by(&self, seen: &Metrics) -> bool {
        let membership = seen.membership_config.membership();
        let me = self.addressing.me();
        let own = |peer: &Peer| peer.directory == self.addressing.directory();
        membership.voter_ids().any(|voter| voter == me) && membership.get_node(&me).is_some_and(own)
    }

    /// Whether a candidate whose log ends there may have this member's vote, as far as is known after a start.
    pub(super) fn supports(&self, last: Option<LogId>) -> bool {
        self.suffrage.allows(last.map(place))
    }

    /// The last entry of this member's log.
    pub(super) async fn last(&self) -> Option<LogId> {
        // It is in memory, and can always be asked.
        self.store.clone().get_log_state().await.ok()?.last_log_id
    }

    /// Whether the newest membership known here gives this member its vote.
    pub(super) fn has_a_vote(&self) -> bool {
        let metrics = self.raft.metrics();
        let seen = metrics.borrow_watched();
        self.is_named_by(&seen)
    }

    /// The last entry of this member's log, for those that are in doubt.
    pub(super) async fn log_position(&self) -> Option<v1::LogPosition> {
        let Place(term, index) = place(self.last().await?);
        Some(v1::LogPosition { term, index })
    }

    /// Another controller was asked, and has answered so or not at all.
    pub(super) async fn weigh(&self, id: ControllerId, reply: Option<&v1::ProbeReply>) {
        let said = reply.map(|reply| Said {
            last: reply.last.map(|last| Place(last.term, last.index)),
            leads: reply.leads_live_quorum,
        });
        let (own, theirs) = (self.last().await.map(place), said.and_then(|said| said.last));
        let named = reply.filter(|reply| self.addressing.may_belong(&reply.cluster_id));
        let named = named.into_iter().flat_map(|reply| &reply.voters);
        let others = named.filter_map(|voter| u64::try_from(voter.id).ok());
        let others: Vec<u64> = others.filter(|id| *id != self.addressing.me()).collect();
        self.suffrage.change(|doubt| {
            if own < theirs && !others.is_empty() {
                doubt.learn(theirs, others);
            }
            doubt.asked(raft_id(id), said);
        });
    }

    async fn lose_patience(&self) {
        let mut doubt = self.suffrage.doubt();
        // Its sender lives as long as this member.
        let _ = doubt.wait_for(Doubt::has_majority).await;
        tokio::time::sleep(TIME_TO_ANSWER).await;
        self.suffrage
            .change(|doubt| doubt.lose_patience(Patience::ForTheNewest));
        tokio::time::sleep(TIME_TO_LEAD).await;
        self.suffrage.change(|doubt| doubt.lose_patience(Patience::Lost));
    }
}

fn place(last: LogId) -> Place {
    Place(last.leader_id.term, last.index)
}
