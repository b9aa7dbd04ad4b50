//! Replicas whose disks are full: they leave the in-sync sets that can do without them, and do not come back before there is
//! room. Whoever waits for all in-sync replicas would wait for them.
//!
//! Where too few others are in sync, everything stays as it is: a full disk serves reads. Must not write down who is full;
//! [`crate::liveness`] knows it.

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::{PartitionChanged, Record};

use super::election::{BrokerOverrides, PartitionChangeBuilder};
use crate::election_config::{ElectionConfig, ElectionConfigCache};
use crate::liveness::BrokerLiveness;
use crate::settings::Settings;

/// Takes a broker out of the in-sync sets that can do without its full disks; others lead there.
#[must_use]
pub fn remove_from_isrs(
    image: &Image,
    settings: &Settings,
    liveness: &BrokerLiveness,
    broker: BrokerId,
) -> Vec<Record> {
    let mut config = ElectionConfigCache::new(image, settings);
    let mut change = |id: PartitionId| -> Option<PartitionChanged> {
        let topic = image.topics.get(&id.topic)?;
        let partition = topic.partitions.get(&id.index)?;
        let config = config.for_topic(topic);
        if !should_leave_isr(image, liveness, config, partition, &partition.isr, broker) {
            return None;
        }
        let leaving = BrokerOverrides {
            leaving: Some(broker),
            ..BrokerOverrides::default()
        };
        PartitionChangeBuilder::new(id, partition, image, config)
            .with_overrides(leaving)
            .build()
    };
    let partitions = image.lookup().with_isr_member(broker);
    partitions
        .filter_map(&mut change)
        .map(Record::PartitionChanged)
        .collect()
}

/// Whether a replica has no room, and enough of `in_sync` have.
pub(super) fn should_leave_isr(
    image: &Image,
    liveness: &BrokerLiveness,
    config: ElectionConfig,
    partition: &Partition,
    isr: &[BrokerId],
    broker: BrokerId,
) -> bool {
    let is_full = |id: BrokerId| is_full(image, liveness, partition, id);
    let can_write = |id: BrokerId| {
        let is_active = image.brokers.get(&id).is_some_and(|broker| broker.is_active());
        is_active && image.is_replica_online(partition, id) && !is_full(id)
    };
    let others = || isr.iter().filter(|id| **id != broker && can_write(**id));
    is_full(broker) && config.min_isr.max(1) <= others().count()
}

fn is_full(image: &Image, liveness: &BrokerLiveness, partition: &Partition, id: BrokerId) -> bool {
    let Some(broker) = image.brokers.get(&id) else {
        return false;
    };
    let full = liveness.full_directories(id, broker.epoch);
    if full.is_empty() {
        return false;
    }
    let is_in_directory = partition.directory_on(id).is_some_and(|it| full.contains(&it));
    // Nobody here may know where it lies.
    is_in_directory || broker.directories.iter().all(|it| full.contains(it))
}
