//! The replication throttle for replicas outside the ISR, on the leader side or the follower side of one broker (Q-5,
//! F-16).
//!
//! This is a token bucket that holds at most one second of bytes. A fetch that finds any tokens may take its full size,
//! and the next fetch waits until that debt is paid. This module must not count or throttle in-sync replicas, because
//! producers wait for them.
//!
//! The balancer's moves have a bucket of their own, so that they need no change to an operator's configs. An operator's
//! throttle takes precedence for the replicas that it lists.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, Moment, Offset, PartitionId, PartitionIndex, TopicId};
use metadata::image::{Image, Partition};
use metadata::reassignment_keys::{ALL, LEADER, ThrottleKeys};
use metadata::record::ConfigResource;

const MICROS: i128 = 1_000_000;

/// A partition and the follower that it is replicated to.
pub type ThrottledReplica = (PartitionId, BrokerId);

/// The leader-side or follower-side replication throttle.
#[derive(Clone, Debug, Default)]
#[doc(alias = "ReplicationQuotaManager")]
pub struct ReplicationQuota {
    is_leader_side: bool,
    bucket: TokenBucket,
    /// The throttled partitions on this broker. `None` means all partitions of the topic.
    throttled_partitions: BTreeMap<TopicId, Option<BTreeSet<PartitionIndex>>>,
    balancer_bucket: TokenBucket,
    /// The replicas that the balancer is adding.
    balancer_replicas: BTreeSet<ThrottledReplica>,
    /// The leader's log end offset at each replica's last fetch.
    leader_ends: BTreeMap<ThrottledReplica, Offset>,
}

#[derive(Clone, Debug, Default)]
struct TokenBucket {
    /// Bytes per second.
    rate: u64,
    /// The tokens left at the last update, in millionths of a byte.
    tokens: Option<(i128, Moment)>,
}

impl ReplicationQuota {
    /// Applies the dynamic configuration for this broker. `own` is the rate from its configuration file.
    pub fn configure(&mut self, image: &Image, me: BrokerId, keys: ThrottleKeys, own: i64) {
        self.is_leader_side = keys == LEADER;
        self.configure_listed(image, me, keys, own);
        self.balancer_replicas.clear();
        for (id, running) in &image.balancer_moves {
            if !running.is_local()
                && image
                    .partition(*id)
                    .is_some_and(|state| state.replicas.contains(&me))
            {
                self.balancer_replicas.insert((*id, running.to));
                self.balancer_bucket.rate = running.throttle;
            }
        }
        self.leader_ends.retain(|replica, _| {
            self.throttled_partitions.contains_key(&replica.0.topic)
                || self.balancer_replicas.contains(replica)
        });
    }

    fn configure_listed(&mut self, image: &Image, me: BrokerId, keys: ThrottleKeys, own: i64) {
        let layers = [ConfigResource::Broker(me), ConfigResource::ClusterDefault];
        let given = layers
            .iter()
            .find_map(|layer| image.config(layer, keys.rate)?.trim().parse().ok());
        let rate = given.unwrap_or(own);
        self.throttled_partitions.clear();
        if rate == i64::MAX {
            self.bucket = TokenBucket::default();
            return;
        }
        self.bucket.rate = u64::try_from(rate).unwrap_or(0);
        for (resource, values) in &image.configs {
            if let (ConfigResource::Topic(name), Some(list)) = (resource, values.get(keys.replicas))
                && let Some(topic) = image.topic_by_name(name)
            {
                self.throttled_partitions
                    .insert(topic.id, parse_throttled_replicas(list, me));
            }
        }
    }

    /// Returns true if no partition is throttled.
    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.throttled_partitions.is_empty() && self.balancer_replicas.is_empty()
    }

    /// Returns true if the throttle applies to this replica.
    #[must_use]
    pub fn is_throttled(&self, image: &Image, (partition, follower): ThrottledReplica) -> bool {
        (self.is_listed(partition) || self.balancer_replicas.contains(&(partition, follower)))
            && image
                .partition(partition)
                .is_some_and(|state| self.applies_to(state, follower))
    }

    /// During a reassignment, a leader throttles only the new replicas. A restarted broker would otherwise wait behind them,
    /// and hold up a rolling restart.
    fn applies_to(&self, state: &Partition, follower: BrokerId) -> bool {
        let is_original = !state.adding_replicas.is_empty() && !state.adding_replicas.contains(&follower);
        !(state.isr.contains(&follower) || (self.is_leader_side && is_original))
    }

    /// Returns true if a throttled replica that fetches at `from` must wait, given `pending_bytes` that are about to be
    /// recorded. A replica that got everything in its last fetch never waits: it is about to join the ISR, and the high
    /// watermark waits for it.
    #[must_use]
    pub fn is_quota_exceeded(
        &self,
        replica: ThrottledReplica,
        from: Offset,
        pending_bytes: u64,
        now: Moment,
    ) -> bool {
        let bucket = if self.uses_balancer_bucket(replica) {
            &self.balancer_bucket
        } else {
            &self.bucket
        };
        bucket.tokens(now) <= i128::from(pending_bytes) * MICROS
            && self.leader_ends.get(&replica).is_none_or(|end| from < *end)
    }

    /// Records `bytes` replicated from a log that ends at `end`.
    pub fn record(&mut self, replica: ThrottledReplica, bytes: u64, end: Offset, now: Moment) {
        let bucket = if self.uses_balancer_bucket(replica) {
            &mut self.balancer_bucket
        } else {
            &mut self.bucket
        };
        bucket.tokens = Some((bucket.tokens(now) - i128::from(bytes) * MICROS, now));
        self.leader_ends.insert(replica, end);
    }

    fn is_listed(&self, partition: PartitionId) -> bool {
        let listed = self.throttled_partitions.get(&partition.topic);
        listed.is_some_and(|listed| {
            listed
                .as_ref()
                .is_none_or(|listed| listed.contains(&partition.index))
        })
    }

    fn uses_balancer_bucket(&self, replica: ThrottledReplica) -> bool {
        self.balancer_replicas.contains(&replica) && !self.is_listed(replica.0)
    }
}

impl TokenBucket {
    fn tokens(&self, now: Moment) -> i128 {
        let rate = i128::from(self.rate);
        let refill = |(tokens, then): (i128, Moment)| {
            let micros = i128::try_from(now.since(then).as_micros()).unwrap_or(i128::MAX);
            tokens.saturating_add(rate.saturating_mul(micros))
        };
        self.tokens.map_or(i128::MAX, refill).min(rate * MICROS)
    }
}

/// Returns the partitions that a throttled replica list assigns to this broker, or `None` for all.
fn parse_throttled_replicas(list: &str, me: BrokerId) -> Option<BTreeSet<PartitionIndex>> {
    let own = |entry: &str| {
        let (partition, broker) = entry.trim().split_once(':')?;
        if broker.parse() != Ok(me.0) {
            return None;
        }
        partition.parse().ok().map(PartitionIndex)
    };
    (list.trim() != ALL).then(|| list.split(',').filter_map(own).collect())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::testing::{brokers, partition_state};

    const FAR: Offset = Offset(1_000);

    fn replica() -> ThrottledReplica {
        let (topic, index) = (TopicId::default(), PartitionIndex(0));
        (PartitionId { topic, index }, BrokerId(2))
    }

    fn at(millis: u64) -> Moment {
        Moment::default().after(Duration::from_millis(millis))
    }

    fn with_rate(rate: u64) -> ReplicationQuota {
        ReplicationQuota {
            bucket: TokenBucket { rate, tokens: None },
            ..ReplicationQuota::default()
        }
    }

    #[test]
    fn the_rate_is_kept_for_any_fetch_size() {
        for (rate, size) in [(0, 1), (100, 1), (100_000, 700), (100_000, 1_000_000)] {
            let (mut quota, mut taken) = (with_rate(rate), 0);
            for now in (0..=100_000).map(at) {
                if !quota.is_quota_exceeded(replica(), Offset(0), 0, now) {
                    quota.record(replica(), size, FAR, now);
                    taken += size;
                }
            }
            assert!(
                (100 * rate..101 * rate + size).contains(&taken),
                "{taken} at {rate}"
            );
        }
    }

    #[test]
    fn an_exceeded_quota_blocks_neither_a_caught_up_replica_nor_a_higher_rate() {
        let mut quota = with_rate(1);
        assert!(quota.is_quota_exceeded(replica(), Offset(0), 1, at(0)));
        quota.record(replica(), 1_000_000, FAR, at(0));
        assert!(quota.is_quota_exceeded(replica(), Offset(999), 0, at(2_000)));
        assert!(!quota.is_quota_exceeded(replica(), FAR, 0, at(2_000)));
        quota.bucket.rate = 1_000_000;
        assert!(!quota.is_quota_exceeded(replica(), Offset(999), 0, at(2_000)));
    }

    #[test]
    fn a_leader_does_not_throttle_an_original_replica_during_a_reassignment() {
        let mut quota = ReplicationQuota::default();
        quota.configure(&Image::default(), BrokerId(1), LEADER, 1);
        let mut state = partition_state(Some(1), &[1, 2, 3]);
        state.isr = brokers(&[1]);
        assert!(quota.applies_to(&state, BrokerId(2)));

        state.adding_replicas = brokers(&[3]);
        assert!(!quota.applies_to(&state, BrokerId(2)));
        assert!(quota.applies_to(&state, BrokerId(3)));
    }

    #[test]
    fn throttled_replicas_apply_only_to_the_named_broker() {
        assert_eq!(parse_throttled_replicas(" * ", BrokerId(1)), None);
        assert_eq!(parse_throttled_replicas("", BrokerId(1)), Some([].into()));
        assert_eq!(
            parse_throttled_replicas("0:1, 1:11,2:1 ,", BrokerId(1)),
            Some([0, 2].map(PartitionIndex).into())
        );
    }
}
