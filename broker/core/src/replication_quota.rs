//! How fast replicas outside of the ISR are copied, at one end of one broker (Q-5, F-16).
//!
//! Time earns bytes, a second's worth at most; whoever finds some left takes what one fetch gives, and the next waits until that
//! is paid. Must not count or hold back replicas that are in sync: producers wait for those.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, Moment, Offset, PartitionId, PartitionIndex, TopicId};
use metadata::image::Image;
use metadata::reassignment_keys::{ALL, ThrottleKeys};
use metadata::record::ConfigResource;

const MICROS: i128 = 1_000_000;

/// A partition, and the follower that it is copied to.
pub type ThrottledReplica = (PartitionId, BrokerId);

/// One end's throttle.
#[derive(Clone, Debug, Default)]
#[doc(alias = "ReplicationQuotaManager")]
pub struct ReplicationQuota {
    /// Bytes a second.
    rate: u64,
    /// The partitions for which it holds here; `None` is all of the topic.
    throttled_partitions: BTreeMap<TopicId, Option<BTreeSet<PartitionIndex>>>,
    /// Millionths of bytes that were left when the last were taken.
    tokens: Option<(i128, Moment)>,
    /// Where the leader's log ended then, for each copy.
    leader_ends: BTreeMap<ThrottledReplica, Offset>,
}

impl ReplicationQuota {
    /// Takes over what is configured for this broker. `own` is the rate of its file.
    pub fn configure(&mut self, image: &Image, me: BrokerId, keys: ThrottleKeys, own: i64) {
        let layers = [ConfigResource::Broker(me), ConfigResource::ClusterDefault];
        let given = layers
            .iter()
            .find_map(|layer| image.config(layer, keys.rate)?.trim().parse().ok());
        let rate = given.unwrap_or(own);
        if rate == i64::MAX {
            *self = Self::default();
            return;
        }
        self.rate = u64::try_from(rate).unwrap_or(0);
        self.throttled_partitions.clear();
        for (resource, values) in &image.configs {
            if let (ConfigResource::Topic(name), Some(list)) = (resource, values.get(keys.replicas))
                && let Some(topic) = image.topic_by_name(name)
            {
                self.throttled_partitions
                    .insert(topic.id, parse_throttled_replicas(list, me));
            }
        }
        self.leader_ends
            .retain(|(partition, _), _| self.throttled_partitions.contains_key(&partition.topic));
    }

    /// Whether it holds for nothing.
    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.throttled_partitions.is_empty()
    }

    /// Whether it holds for this copy.
    #[must_use]
    pub fn is_throttled(&self, image: &Image, (partition, follower): ThrottledReplica) -> bool {
        let listed = self.throttled_partitions.get(&partition.topic);
        listed.is_some_and(|listed| {
            listed
                .as_ref()
                .is_none_or(|listed| listed.contains(&partition.index))
        }) && image
            .partition(partition)
            .is_some_and(|state| !state.isr.contains(&follower))
    }

    /// Whether a copy that it covers, and that has come so far, must wait while `promised` bytes are about to be taken. One that
    /// got everything last time does not: it is about to join, and the watermark waits for it.
    #[must_use]
    pub fn is_quota_exceeded(
        &self,
        replica: ThrottledReplica,
        from: Offset,
        pending_bytes: u64,
        now: Moment,
    ) -> bool {
        self.tokens(now) <= i128::from(pending_bytes) * MICROS
            && self.leader_ends.get(&replica).is_none_or(|end| from < *end)
    }

    /// So much was copied, of a log that ends there.
    pub fn record(&mut self, replica: ThrottledReplica, bytes: u64, end: Offset, now: Moment) {
        self.tokens = Some((self.tokens(now) - i128::from(bytes) * MICROS, now));
        self.leader_ends.insert(replica, end);
    }

    fn tokens(&self, now: Moment) -> i128 {
        let rate = i128::from(self.rate);
        let refill = |(tokens, then): (i128, Moment)| {
            let micros = i128::try_from(now.since(then).as_micros()).unwrap_or(i128::MAX);
            tokens.saturating_add(rate.saturating_mul(micros))
        };
        self.tokens.map_or(i128::MAX, refill).min(rate * MICROS)
    }
}

/// The partitions that a list names together with this broker.
fn parse_throttled_replicas(list: &str, me: BrokerId) -> Option<BTreeSet<PartitionIndex>> {
    let own = |entry: &str| {
        let (partition, broker) = entry.trim().split_once(':')?;
        partition
            .parse()
            .ok()
            .filter(|_| broker.parse() == Ok(me.0))
            .map(PartitionIndex)
    };
    (list.trim() != ALL).then(|| list.split(',').filter_map(own).collect())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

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
            rate,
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
        quota.rate = 1_000_000;
        assert!(!quota.is_quota_exceeded(replica(), Offset(999), 0, at(2_000)));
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
