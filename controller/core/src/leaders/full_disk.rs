//! Removes replicas on full disks from the ISRs that do not need them, and keeps them out until space is free.
//! Otherwise `acks=all` producers would wait for them.
//!
//! If too few other replicas are in the ISR, nothing changes, because a full disk still serves reads. This module must
//! not store in the metadata which disks are full; [`crate::liveness`] tracks that.

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::{PartitionChanged, Record};

use super::election::{BrokerOverrides, PartitionChangeBuilder};
use crate::election_config::{ElectionConfig, ElectionConfigCache};
use crate::liveness::BrokerLiveness;
use crate::settings::Settings;

/// Removes a broker's replicas on full disks from the ISRs that do not need them, and moves their leadership.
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

/// Returns true if the replica's disk is full and enough other members of `isr` can write.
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
    let is_in_directory = partition
        .directory_on(id)
        .is_some_and(|directory| full.contains(&directory));
    // The replica's directory may be unknown.
    is_in_directory
        || broker
            .directories
            .iter()
            .all(|directory| full.contains(directory))
}
