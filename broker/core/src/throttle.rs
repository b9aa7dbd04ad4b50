//! How fast replicas outside of the ISR are copied, at one end of one broker (Q-5, F-16).
//!
//! Time earns bytes, a second's worth at most; whoever finds some left takes what one fetch gives, and the next waits until that
//! is paid. Must not count or hold back replicas that are in sync: producers wait for those.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, Moment, Offset, PartitionId, PartitionIndex, TopicId};
use metadata::image::Image;
use metadata::moves::{ALL, ThrottleKeys};
use metadata::record::ConfigResource;

const MICROS: i128 = 1_000_000;

/// A partition, and the follower that it is copied to.
pub type Transfer = (PartitionId, BrokerId);

/// One end's throttle.
#[derive(Clone, Debug, Default)]
pub struct Throttle {
    /// Bytes a second.
    rate: u64,
    /// The partitions for which it holds here; `None` is all of the topic.
    listed: BTreeMap<TopicId, Option<BTreeSet<PartitionIndex>>>,
    /// Millionths of bytes that were left when the last were taken.
    left: Option<(i128, Moment)>,
    /// Where the leader's log ended then, for each copy.
    ends: BTreeMap<Transfer, Offset>,
}

impl Throttle {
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
        self.listed.clear();
        for (resource, values) in &image.configs {
            if let (ConfigResource::Topic(name), Some(list)) = (resource, values.get(keys.replicas))
                && let Some(topic) = image.topic_by_name(name)
            {
                self.listed.insert(topic.id, listed(list, me));
            }
        }
        self.ends
            .retain(|(partition, _), _| self.listed.contains_key(&partition.topic));
    }

    /// Whether it holds for nothing.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.listed.is_empty()
    }

    /// Whether it holds for this copy.
    #[must_use]
    pub fn covers(&self, image: &Image, (partition, follower): Transfer) -> bool {
        let listed = self.listed.get(&partition.topic);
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
    pub fn holds_back(&self, copy: Transfer, from: Offset, promised: u64, now: Moment) -> bool {
        self.left(now) <= i128::from(promised) * MICROS && self.ends.get(&copy).is_none_or(|end| from < *end)
    }

    /// So much was copied, of a log that ends there.
    pub fn take(&mut self, copy: Transfer, bytes: u64, end: Offset, now: Moment) {
        self.left = Some((self.left(now) - i128::from(bytes) * MICROS, now));
        self.ends.insert(copy, end);
    }

    fn left(&self, now: Moment) -> i128 {
        let rate = i128::from(self.rate);
        let earned = |(left, then): (i128, Moment)| {
            let micros = i128::try_from(now.since(then).as_micros()).unwrap_or(i128::MAX);
            left.saturating_add(rate.saturating_mul(micros))
        };
        self.left.map_or(i128::MAX, earned).min(rate * MICROS)
    }
}

/// The partitions that a list names together with this broker.
fn listed(list: &str, me: BrokerId) -> Option<BTreeSet<PartitionIndex>> {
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

    fn copy() -> Transfer {
        let (topic, index) = (TopicId::default(), PartitionIndex(0));
        (PartitionId { topic, index }, BrokerId(2))
    }

    fn at(millis: u64) -> Moment {
        Moment::default().after(Duration::from_millis(millis))
    }

    fn of(rate: u64) -> Throttle {
        Throttle {
            rate,
            ..Throttle::default()
        }
    }

    #[test]
    fn the_rate_holds_whatever_one_fetch_takes() {
        for (rate, size) in [(0, 1), (100, 1), (100_000, 700), (100_000, 1_000_000)] {
            let (mut throttle, mut taken) = (of(rate), 0);
            for now in (0..=100_000).map(at) {
                if !throttle.holds_back(copy(), Offset(0), 0, now) {
                    throttle.take(copy(), size, FAR, now);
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
    fn a_debt_holds_back_neither_one_that_is_about_to_join_nor_a_higher_rate() {
        let mut throttle = of(1);
        assert!(throttle.holds_back(copy(), Offset(0), 1, at(0)));
        throttle.take(copy(), 1_000_000, FAR, at(0));
        assert!(throttle.holds_back(copy(), Offset(999), 0, at(2_000)));
        assert!(!throttle.holds_back(copy(), FAR, 0, at(2_000)));
        throttle.rate = 1_000_000;
        assert!(!throttle.holds_back(copy(), Offset(999), 0, at(2_000)));
    }

    #[test]
    fn a_list_counts_for_the_broker_that_it_names() {
        assert_eq!(listed(" * ", BrokerId(1)), None);
        assert_eq!(listed("", BrokerId(1)), Some([].into()));
        assert_eq!(
            listed("0:1, 1:11,2:1 ,", BrokerId(1)),
            Some([0, 2].map(PartitionIndex).into())
        );
    }
}
