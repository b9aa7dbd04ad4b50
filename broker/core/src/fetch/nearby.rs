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
use crate::replica::{Assignment, FollowerFetch, Standing};

/// The followers of one partition, as those who answer their fetches know them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Followers(BTreeMap<BrokerId, Heard>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Heard {
    last: FollowerFetch,
    /// What this incarnation was told last under this leadership.
    told: Option<HighWatermark>,
}

impl Followers {
    /// A follower's fetch was read without an error and without divergence.
    pub fn fetched(&mut self, follower: BrokerId, fetch: FollowerFetch) {
        let goes_on = |heard: &&Heard| {
            heard.last.leader_epoch == fetch.leader_epoch && heard.last.broker_epoch == fetch.broker_epoch
        };
        let told = self.0.get(&follower).filter(goes_on).and_then(|heard| heard.told);
        self.0.insert(follower, Heard { last: fetch, told });
    }

    /// That fetch is answered with this watermark.
    pub fn told(&mut self, follower: BrokerId, under: LeaderEpoch, watermark: HighWatermark) {
        if let Some(heard) = self.0.get_mut(&follower)
            && heard.last.leader_epoch == under
        {
            heard.told = Some(watermark);
        }
    }

    /// Whether a follower holds committed records that it does not know to be so. Its fetch must not wait then, for its
    /// consumers would wait as long (F-14).
    #[must_use]
    pub fn awaits(&self, follower: BrokerId, watermark: HighWatermark) -> bool {
        self.0.get(&follower).is_some_and(|heard| {
            let readable = watermark.0.min(heard.last.fetch_offset.0);
            heard.told.is_none_or(|told| told.0 < readable)
        })
    }

    /// Where a consumer that wants to read `from` there is sent; nowhere if it is served here (F-44, F-45). `start` is that
    /// of the log here; `is_near` says whether a broker is in the consumer's rack, and can be reached by it.
    #[must_use]
    pub fn preferred(
        &self,
        assignment: &Assignment,
        from: Offset,
        start: LogStart,
        is_near: impl Fn(BrokerId) -> bool,
    ) -> Option<BrokerId> {
        let state = &assignment.state;
        if !assignment.is_led_by_me() {
            // What fell out of sync may get nothing new for long, and a client asks the leader again only after minutes.
            return state.leader.filter(|_| !state.isr.contains(&assignment.me));
        }
        if from < start.0 || is_near(assignment.me) {
            return None;
        }
        let candidates = state.replicas.iter().filter_map(|id| {
            let last = self.0.get(id)?.last;
            let serves = state.isr.contains(id)
                && assignment.registrations.get(id)?.standing == Standing::Active
                && last.leader_epoch == state.leader_epoch;
            let holds = last.log_start.0 <= from && from <= last.fetch_offset.0;
            (serves && holds && is_near(*id)).then_some((*id, last.fetch_offset))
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

    fn holding(start: i64, end: i64) -> FollowerFetch {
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
    fn followers() -> Followers {
        let mut followers = Followers::default();
        followers.fetched(BrokerId(2), holding(4, 10));
        followers.fetched(BrokerId(3), holding(0, 8));
        followers
    }

    fn leading() -> Assignment {
        assignment(1, Some(1), &[1, 3, 2], 1)
    }

    /// Where a consumer is sent in whose rack these brokers are, by a log that starts at 2.
    fn sent(assignment: &Assignment, from: i64, near: &[i32]) -> Option<i32> {
        let is_near = |broker: BrokerId| near.contains(&broker.0);
        let preferred = followers().preferred(assignment, Offset(from), LogStart(Offset(2)), is_near);
        preferred.map(|broker| broker.0)
    }

    fn watermark(offset: i64) -> HighWatermark {
        HighWatermark(Offset(offset))
    }

    #[test]
    fn a_consumer_is_sent_to_the_follower_in_its_rack_that_is_furthest() {
        assert_eq!(sent(&leading(), 5, &[3]), Some(3));
        assert_eq!(sent(&leading(), 5, &[2, 3]), Some(2));
    }

    #[test]
    fn the_leader_serves_its_own_rack_and_those_without_a_replica() {
        assert_eq!(sent(&leading(), 5, &[1, 2]), None);
        assert_eq!(sent(&leading(), 5, &[9]), None);
    }

    #[test]
    fn nobody_is_sent_where_his_offset_is_out_of_range() {
        assert_eq!(sent(&leading(), 3, &[2]), None);
        assert_eq!(sent(&leading(), 4, &[2]), Some(2));
        assert_eq!(sent(&leading(), 10, &[2]), Some(2));
        assert_eq!(sent(&leading(), 11, &[2]), None);
        assert_eq!(sent(&leading(), 1, &[3]), None, "it is deleted here");
    }

    #[test]
    fn nobody_is_sent_to_a_follower_that_is_out_of_sync_leaving_or_not_heard_of() {
        let shrunk = leading().then(|state| state.isr = brokers(&[1, 3]));
        let leaving = leading().standing(2, Standing::ShuttingDown);
        let elected_again = leading().then(|state| state.leader_epoch = LeaderEpoch(6));

        assert_eq!(sent(&shrunk, 5, &[2]), None);
        assert_eq!(sent(&leaving, 5, &[2]), None);
        assert_eq!(sent(&elected_again, 5, &[2]), None);
    }

    #[test]
    fn a_follower_serves_while_it_is_in_sync_and_names_the_leader_after() {
        let following = assignment(2, Some(1), &[1, 2, 3], 1);
        assert_eq!(sent(&following, 5, &[3]), None);

        let put_out = following.then(|state| state.isr = brokers(&[1, 3]));
        assert_eq!(sent(&put_out, 5, &[2]), Some(1));
    }

    #[test]
    fn a_follower_awaits_each_watermark_once_and_none_beyond_what_it_holds() {
        let (mut followers, follower) = (followers(), BrokerId(2));
        followers.told(follower, EPOCH, watermark(7));
        followers.fetched(follower, holding(4, 10));
        assert!(!followers.awaits(follower, watermark(7)));
        assert!(followers.awaits(follower, watermark(8)));

        followers.told(follower, EPOCH, watermark(10));
        assert!(!followers.awaits(follower, watermark(15)));
    }

    #[test]
    fn a_follower_that_was_started_again_is_told_again() {
        let (mut followers, follower) = (followers(), BrokerId(2));
        followers.told(follower, EPOCH, watermark(10));

        let again = FollowerFetch {
            broker_epoch: Some(BrokerEpoch(200)),
            ..holding(4, 10)
        };
        followers.fetched(follower, again);

        assert!(followers.awaits(follower, watermark(10)));
    }
}
