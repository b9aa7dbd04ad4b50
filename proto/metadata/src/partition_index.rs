//! An index of partitions by broker: assigned, in the ISR, in the ELR, led, and leaderless.
//!
//! It is derived from the topics and maintained by replay. It is never a second source of truth.

use imbl::{OrdMap, OrdSet};

use crate::partition::Partition;
use ids::{BrokerId, PartitionId, PartitionIndex, TopicId, Uuid};

/// The partition index. A query takes time proportional to the size of its result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "BrokersToIsrs")]
pub struct PartitionLookup {
    assigned: PartitionsByBroker,
    isr: PartitionsByBroker,
    elr: PartitionsByBroker,
    led: PartitionsByBroker,
    leaderless: OrdSet<PartitionId>,
}

impl PartitionLookup {
    /// Returns the partitions with a replica on this broker, in order.
    pub fn assigned_to(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
        self.assigned.partitions(broker)
    }

    /// Returns the partitions with this broker in the ISR, in order.
    pub fn with_isr_member(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
        self.isr.partitions(broker)
    }

    /// Returns the partitions with this broker in the ELR, in order.
    pub fn with_elr_member(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
        self.elr.partitions(broker)
    }

    /// Returns the partitions that this broker leads, in order.
    pub fn led_by(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
        self.led.partitions(broker)
    }

    /// Returns the partitions without a leader, in order.
    pub fn leaderless(&self) -> impl Iterator<Item = PartitionId> + '_ {
        self.leaderless.iter().copied()
    }

    /// Returns the number of partitions without a leader.
    #[must_use]
    pub fn leaderless_count(&self) -> usize {
        self.leaderless.len()
    }

    /// Returns true if the set of leaderless partitions is unchanged since one index was derived from the other. Takes
    /// constant time.
    #[must_use]
    pub fn shares_leaderless(&self, other: &Self) -> bool {
        self.leaderless.ptr_eq(&other.leaderless)
    }

    /// Updates the entries of a partition. Only differences are touched, because fencing a broker changes tens of
    /// thousands of partitions.
    pub(crate) fn replace(&mut self, id: PartitionId, before: Option<&Partition>, after: Option<&Partition>) {
        let sets = [&mut self.assigned, &mut self.isr, &mut self.elr, &mut self.led];
        for ((set, old), new) in sets.into_iter().zip(broker_sets(before)).zip(broker_sets(after)) {
            for broker in old.iter().filter(|broker| !new.contains(broker)) {
                set.remove(*broker, id);
            }
            for broker in new.iter().filter(|broker| !old.contains(broker)) {
                set.insert(*broker, id);
            }
        }
        match [before, after].map(|state| state.is_some_and(|partition| partition.leader.is_none())) {
            [false, true] => {
                self.leaderless.insert(id);
            }
            [true, false] => {
                self.leaderless.remove(&id);
            }
            _ => {}
        }
    }
}

fn broker_sets(partition: Option<&Partition>) -> [&[BrokerId]; 4] {
    partition.map_or([&[]; 4], |partition| {
        [
            &partition.replicas,
            &partition.isr,
            &partition.elr,
            partition.leader.as_slice(),
        ]
    })
}

/// A set of (broker, partition) pairs. Adjacent partitions of a topic share a bitmap, because a million partitions make
/// seven million pairs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct PartitionsByBroker(OrdMap<(BrokerTopic, i32), u64>);

type BrokerTopic = (BrokerId, TopicId);

impl PartitionsByBroker {
    /// Returns the bitmap's key, which holds its first partition index, and the partition's bit.
    fn slot(broker: BrokerId, id: PartitionId) -> ((BrokerTopic, i32), u64) {
        (((broker, id.topic), id.index.0 & !63), 1 << (id.index.0 & 63))
    }

    fn insert(&mut self, broker: BrokerId, id: PartitionId) {
        let (key, bit) = Self::slot(broker, id);
        match self.0.get_mut(&key) {
            Some(bits) => *bits |= bit,
            None => {
                self.0.insert(key, bit);
            }
        }
    }

    fn remove(&mut self, broker: BrokerId, id: PartitionId) {
        let (key, bit) = Self::slot(broker, id);
        match self.0.get_mut(&key) {
            Some(bits) if *bits != bit => *bits &= !bit,
            _ => {
                self.0.remove(&key);
            }
        }
    }

    fn partitions(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
        let [first, last] =
            [(0, 0), (u128::MAX, i32::MAX)].map(|(topic, index)| ((broker, TopicId(Uuid(topic))), index));
        self.0
            .range(first..=last)
            .flat_map(|(&((_, topic), first), &bits)| {
                let rests = std::iter::successors(Some(bits), |rest| {
                    Some(rest & (rest - 1)).filter(|rest| *rest != 0)
                });
                rests.map(move |rest| PartitionId {
                    topic,
                    index: PartitionIndex(first + rest.trailing_zeros().cast_signed()),
                })
            })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bitmap_index_behaves_like_a_set(steps in prop::collection::vec((any::<bool>(), 0..2, 0..2_u128, prop_oneof![0..3, 61..67, 126..130]), 0..200)) {
            let (mut bits, mut set, mut rebuilt) = (PartitionsByBroker::default(), BTreeSet::new(), PartitionsByBroker::default());
            for (is_in, broker, topic, index) in steps {
                let (broker, id) = (BrokerId(broker), PartitionId { topic: TopicId(Uuid(topic)), index: PartitionIndex(index) });
                if is_in {
                    bits.insert(broker, id);
                    set.insert((broker, id));
                } else {
                    bits.remove(broker, id);
                    set.remove(&(broker, id));
                }
            }
            let listed = (0..2).map(BrokerId).flat_map(|broker| bits.partitions(broker).map(move |id| (broker, id)));
            prop_assert!(listed.eq(set.iter().copied()));
            set.into_iter().for_each(|(broker, id)| rebuilt.insert(broker, id));
            prop_assert_eq!(bits, rebuilt);
        }
    }
}
