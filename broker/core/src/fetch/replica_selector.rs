//! Reading at a replica in the consumer's own rack (KIP-392, F-44 to F-46).
//!
//! ```text
//!  consumer ── Fetch, rack b ──► leader, rack a ── "read at 2", no records ──► consumer ── Fetch ──► follower 2, rack b
//!                                   └── the watermark, as soon as it moves ──────────────────────────►┘
//! ```
//! Nothing here is asked where no selector is configured. Must not: count for the watermark or for the in-sync set; the
//! replica keeps its own account for those.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ids::{BrokerId, LeaderEpoch, Offset};

use crate::offsets::{HighWatermark, LogStart};
use crate::replica::{FollowerFetch, IsrEligibility, ReplicaAssignment};

/// The followers of one partition, as those who answer their fetches know them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "RackAwareReplicaSelector")]
pub struct ReplicaSelector(BTreeMap<BrokerId, FollowerView>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FollowerView {
    last_fetch: FollowerFetch,
    /// What this incarnation was told last under this leadership.
    sent_high_watermark: Option<HighWatermark>,
}

impl ReplicaSelector {
    /// A follower's fetch was read without an error and without divergence.
    pub fn on_follower_fetch(&mut self, follower: BrokerId, fetch: FollowerFetch) {
        let continues = |view: &&FollowerView| {
            view.last_fetch.leader_epoch == fetch.leader_epoch
                && view.last_fetch.broker_epoch == fetch.broker_epoch
        };
        let sent = self
            .0
            .get(&follower)
            .filter(continues)
            .and_then(|view| view.sent_high_watermark);
        self.0.insert(
            follower,
            FollowerView {
                last_fetch: fetch,
                sent_high_watermark: sent,
            },
        );
    }

    /// That fetch is answered with this watermark.
    pub fn record_sent_high_watermark(
        &mut self,
        follower: BrokerId,
        leader_epoch: LeaderEpoch,
        high_watermark: HighWatermark,
    ) {
        if let Some(view) = self.0.get_mut(&follower)
            && view.last_fetch.leader_epoch == leader_epoch
        {
            view.sent_high_watermark = Some(high_watermark);
        }
    }

    /// Whether a follower holds committed records that it does not know to be so. Its fetch must not wait then, for its
    /// consumers would wait as long (F-14).
    #[must_use]
    pub fn needs_high_watermark(&self, follower: BrokerId, high_watermark: HighWatermark) -> bool {
        self.0.get(&follower).is_some_and(|view| {
            let readable = high_watermark.0.min(view.last_fetch.fetch_offset.0);
            view.sent_high_watermark.is_none_or(|sent| sent.0 < readable)
        })
    }

    /// Where a consumer that wants to read `from` there is sent; nowhere if it is served here (F-44, F-45). `start` is that
    /// of the log here; `is_near` says whether a broker is in the consumer's rack, and can be reached by it.
    #[must_use]
    pub fn preferred_read_replica(
        &self,
        assignment: &ReplicaAssignment,
        from: Offset,
        start: LogStart,
        is_in_client_rack: impl Fn(BrokerId) -> bool,
    ) -> Option<BrokerId> {
        let state = &assignment.state;
        if !assignment.is_local_leader() {
            // What fell out of sync may get nothing new for long, and a client asks the leader again only after minutes.
            return state.leader.filter(|_| !state.isr.contains(&assignment.me));
        }
        if from < start.0 || is_in_client_rack(assignment.me) {
            return None;
        }
        let candidates = state.replicas.iter().filter_map(|id| {
            let last = self.0.get(id)?.last_fetch;
            let serves = state.isr.contains(id)
                && assignment.registrations.get(id)?.eligibility == IsrEligibility::Active
                && last.leader_epoch == state.leader_epoch;
            let holds = last.log_start.0 <= from && from <= last.fetch_offset.0;
            (serves && holds && is_in_client_rack(*id)).then_some((*id, last.fetch_offset))
        });
        // Of equals the first replica, which is another broker from one partition to the next.
        candidates.min_by_key(|(_, end)| Reverse(*end)).map(|(id, _)| id)
    }
}

#[cfg(test)]
mod tests {
    use ids::BrokerEpoch;

    use super::*;
    use crate::offsets::LogEnd;
    use crate::testing::{assignment, at, brokers};

    const EPOCH: LeaderEpoch = LeaderEpoch(5);

    fn follower_fetch(start: i64, end: i64) -> FollowerFetch {
        FollowerFetch {
            leader_epoch: EPOCH,
            broker_epoch: Some(BrokerEpoch(102)),
            fetch_offset: LogEnd(Offset(end)),
            log_start: LogStart(Offset(start)),
            leader_end: LogEnd(Offset(20)),
            at: at(0),
        }
    }

    /// Broker 2 holds 4 to 10, broker 3 holds 0 to 8.
    fn followers() -> ReplicaSelector {
        let mut followers = ReplicaSelector::default();
        followers.on_follower_fetch(BrokerId(2), follower_fetch(4, 10));
        followers.on_follower_fetch(BrokerId(3), follower_fetch(0, 8));
        followers
    }

    fn leader_assignment() -> ReplicaAssignment {
        assignment(1, Some(1), &[1, 3, 2], 1)
    }

    /// Where a consumer is sent in whose rack these brokers are, by a log that starts at 2.
    fn preferred_replica(assignment: &ReplicaAssignment, from: i64, same_rack: &[i32]) -> Option<i32> {
        let is_in_client_rack = |broker: BrokerId| same_rack.contains(&broker.0);
        let preferred = followers().preferred_read_replica(
            assignment,
            Offset(from),
            LogStart(Offset(2)),
            is_in_client_rack,
        );
        preferred.map(|broker| broker.0)
    }

    fn high_watermark(offset: i64) -> HighWatermark {
        HighWatermark(Offset(offset))
    }

    #[test]
    fn the_most_caught_up_follower_in_the_clients_rack_is_preferred() {
        assert_eq!(preferred_replica(&leader_assignment(), 5, &[3]), Some(3));
        assert_eq!(preferred_replica(&leader_assignment(), 5, &[2, 3]), Some(2));
    }

    #[test]
    fn the_leader_serves_its_own_rack_and_racks_without_a_replica() {
        assert_eq!(preferred_replica(&leader_assignment(), 5, &[1, 2]), None);
        assert_eq!(preferred_replica(&leader_assignment(), 5, &[9]), None);
    }

    #[test]
    fn a_follower_without_the_fetch_offset_is_not_preferred() {
        assert_eq!(preferred_replica(&leader_assignment(), 3, &[2]), None);
        assert_eq!(preferred_replica(&leader_assignment(), 4, &[2]), Some(2));
        assert_eq!(preferred_replica(&leader_assignment(), 10, &[2]), Some(2));
        assert_eq!(preferred_replica(&leader_assignment(), 11, &[2]), None);
        assert_eq!(
            preferred_replica(&leader_assignment(), 1, &[3]),
            None,
            "it is deleted here"
        );
    }

    #[test]
    fn an_out_of_sync_stopping_or_unknown_follower_is_not_preferred() {
        let shrunk = leader_assignment().with_state(|state| state.isr = brokers(&[1, 3]));
        let leaving = leader_assignment().with_eligibility(2, IsrEligibility::ShuttingDown);
        let elected_again = leader_assignment().with_state(|state| state.leader_epoch = LeaderEpoch(6));

        assert_eq!(preferred_replica(&shrunk, 5, &[2]), None);
        assert_eq!(preferred_replica(&leaving, 5, &[2]), None);
        assert_eq!(preferred_replica(&elected_again, 5, &[2]), None);
    }

    #[test]
    fn a_follower_outside_the_isr_redirects_consumers_to_the_leader() {
        let follower_state = assignment(2, Some(1), &[1, 2, 3], 1);
        assert_eq!(preferred_replica(&follower_state, 5, &[3]), None);

        let removed = follower_state.with_state(|state| state.isr = brokers(&[1, 3]));
        assert_eq!(preferred_replica(&removed, 5, &[2]), Some(1));
    }

    #[test]
    fn a_follower_needs_each_high_watermark_once_up_to_its_log_end() {
        let (mut followers, follower) = (followers(), BrokerId(2));
        followers.record_sent_high_watermark(follower, EPOCH, high_watermark(7));
        followers.on_follower_fetch(follower, follower_fetch(4, 10));
        assert!(!followers.needs_high_watermark(follower, high_watermark(7)));
        assert!(followers.needs_high_watermark(follower, high_watermark(8)));

        followers.record_sent_high_watermark(follower, EPOCH, high_watermark(10));
        assert!(!followers.needs_high_watermark(follower, high_watermark(15)));
    }

    #[test]
    fn a_restarted_follower_needs_the_high_watermark_again() {
        let (mut followers, follower) = (followers(), BrokerId(2));
        followers.record_sent_high_watermark(follower, EPOCH, high_watermark(10));

        let again = FollowerFetch {
            broker_epoch: Some(BrokerEpoch(200)),
            ..follower_fetch(4, 10)
        };
        followers.on_follower_fetch(follower, again);

        assert!(followers.needs_high_watermark(follower, high_watermark(10)));
    }
}
