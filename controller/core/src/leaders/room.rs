//! Replicas whose disks are full: they leave the in-sync sets that can do without them, and do not come back before there is
//! room. Whoever waits for all in-sync replicas would wait for them.
//!
//! Where too few others are in sync, everything stays as it is: a full disk serves reads. Must not write down who is full;
//! [`crate::liveness`] knows it.

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::{PartitionChanged, Record};

use super::election::{Movement, PartitionChange};
use crate::liveness::Liveness;
use crate::rules::{ElectionRules, TopicRules};
use crate::settings::Settings;

/// Takes a broker out of the in-sync sets that can do without its full disks; others lead there.
#[must_use]
pub fn leave(image: &Image, settings: &Settings, liveness: &Liveness, broker: BrokerId) -> Vec<Record> {
    let mut rules = TopicRules::of(image, settings);
    let mut change = |id: PartitionId| -> Option<PartitionChanged> {
        let topic = image.topics.get(&id.topic)?;
        let partition = topic.partitions.get(&id.index)?;
        let rules = rules.election(topic);
        if !is_in_the_way(image, liveness, rules, partition, &partition.isr, broker) {
            return None;
        }
        let leaving = Movement {
            leaving: Some(broker),
            ..Movement::default()
        };
        PartitionChange::of(id, partition, image, rules)
            .moving(leaving)
            .record()
    };
    let partitions = image.lookup().with_isr_member(broker);
    partitions
        .filter_map(&mut change)
        .map(Record::PartitionChanged)
        .collect()
}

/// Whether a replica has no room, and enough of `in_sync` have.
pub(super) fn is_in_the_way(
    image: &Image,
    liveness: &Liveness,
    rules: ElectionRules,
    partition: &Partition,
    in_sync: &[BrokerId],
    broker: BrokerId,
) -> bool {
    let is_full = |id: BrokerId| is_full(image, liveness, partition, id);
    let can_write = |id: BrokerId| {
        let is_active = image.brokers.get(&id).is_some_and(|broker| broker.is_active());
        is_active && image.is_replica_online(partition, id) && !is_full(id)
    };
    let others = || in_sync.iter().filter(|id| **id != broker && can_write(**id));
    is_full(broker) && rules.min_in_sync.max(1) <= others().count()
}

fn is_full(image: &Image, liveness: &Liveness, partition: &Partition, id: BrokerId) -> bool {
    let Some(broker) = image.brokers.get(&id) else {
        return false;
    };
    let full = liveness.full_directories(id, broker.epoch);
    if full.is_empty() {
        return false;
    }
    let lies_there = partition.directory_on(id).is_some_and(|it| full.contains(&it));
    // Nobody here may know where it lies.
    lies_there || broker.directories.iter().all(|it| full.contains(it))
}
