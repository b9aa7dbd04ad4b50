//! Fetching from a follower in the consumer's rack (KIP-392, F-44 to F-46), like Kafka's `RackAwareReplicaSelector`.
//!
//! ```text
//!  consumer ── Fetch, rack b ──► leader, rack a ── "read at 2", no records ──► consumer ── Fetch ──► follower 2, rack b
//!                                   └── the high watermark, as soon as it moves ─────────────────────►┘
//! ```
//! This module is unused unless a replica selector is configured. This module must not affect the high watermark or the
//! ISR. The replica itself tracks follower progress for both.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ids::{BrokerId, LeaderEpoch, Offset};

use crate::offsets::{HighWatermark, LogStart};
use crate::replica::{FollowerFetch, IsrEligibility, ReplicaAssignment};

/// The followers of one partition, as the fetch path sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "RackAwareReplicaSelector")]
pub struct ReplicaSelector(BTreeMap<BrokerId, FollowerView>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FollowerView {
    last_fetch: FollowerFetch,
    /// The high watermark last sent to this incarnation in this leader epoch.
    sent_high_watermark: Option<HighWatermark>,
}

impl ReplicaSelector {
    /// Records a follower fetch that was read without error or divergence.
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

    /// Records the high watermark sent in the response to that fetch.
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

    /// Returns true if a follower has records that it does not yet know to be committed. Its fetch must then not be
    /// delayed, because its consumers would wait just as long (F-14).
    #[must_use]
    pub fn needs_high_watermark(&self, follower: BrokerId, high_watermark: HighWatermark) -> bool {
        self.0.get(&follower).is_some_and(|view| {
            let readable = high_watermark.0.min(view.last_fetch.fetch_offset.0);
            view.sent_high_watermark.is_none_or(|sent| sent.0 < readable)
        })
    }

    /// Returns the replica that a consumer should read `from` at, or `None` to serve it locally (F-44, F-45). `start`
    /// is the local log start offset. `is_in_client_rack` tells whether a broker is in the consumer's rack and
    /// reachable by it.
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
            // A replica outside the ISR may get no data for a long time, and clients go back to the leader only after
            // minutes.
            return if state.isr.contains(&assignment.me) {
                None
            } else {
                state.leader
            };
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
        // Ties go to the first replica in the assignment, which varies between partitions.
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

    /// Broker 2 has offsets 4 to 10, and broker 3 has 0 to 8.
    fn followers() -> ReplicaSelector {
        let mut followers = ReplicaSelector::default();
        followers.on_follower_fetch(BrokerId(2), follower_fetch(4, 10));
        followers.on_follower_fetch(BrokerId(3), follower_fetch(0, 8));
        followers
    }

    fn leader_assignment() -> ReplicaAssignment {
        assignment(1, Some(1), &[1, 3, 2], 1)
    }

    /// Returns the preferred replica for a consumer in the rack of `same_rack`. The local log starts at 2.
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
