//! Moves clients away from a replica that cannot read some of its records, until it is repaired.
//!
//! It leaves an ISR that has enough other members, which also empties the ELR. Otherwise it only gives up the leadership,
//! because it still stores new records safely, and may have the last copy of an old one. This module must not store in the
//! metadata which replicas are damaged; [`crate::liveness`] tracks that.

use std::collections::BTreeMap;

use ids::{BrokerId, LeaderEpoch, PartitionId};
use metadata::image::Image;
use metadata::record::Record;

use super::election::{BrokerOverrides, PartitionChangeBuilder};
use crate::command::Heartbeat;
use crate::election_config::{ElectionConfig, ElectionConfigCache};
use crate::liveness::BrokerLiveness;
use crate::settings::Settings;

/// Returns the changes for the damaged replicas of a heartbeat.
#[must_use]
pub fn step_aside(
    image: &Image,
    settings: &Settings,
    liveness: &BrokerLiveness,
    heartbeat: &Heartbeat,
) -> Vec<Record> {
    let broker = heartbeat.broker;
    let mut config = ElectionConfigCache::new(image, settings);
    let change = |(id, reported_in): (PartitionId, LeaderEpoch)| {
        let topic = image.topics.get(&id.topic)?;
        let partition = topic.partitions.get(&id.index)?;
        let config = config.for_topic(topic);
        let mut change = PartitionChangeBuilder::new(id, partition, image, config);
        let is_leader = partition.leader == Some(broker);
        // Every leader epoch of a diskless partition loads it from the store again.
        let must_reload = config.is_diskless && is_leader && reported_in == partition.leader_epoch;
        let leaves = partition.isr.contains(&broker)
            && should_leave_isr(image, liveness, config, id, &partition.isr, broker);
        if leaves || must_reload {
            change = change.with_overrides(BrokerOverrides {
                leaving: Some(broker),
                ..BrokerOverrides::default()
            });
        }
        let mut successors = intact_members(image, liveness, id, &partition.isr);
        successors.sort_by_key(|member| image.restarts.maintenance.contains(member));
        match successors.first() {
            Some(successor) if is_leader && !config.is_diskless => change.with_successor(*successor).build(),
            _ if leaves || must_reload => change.build(),
            _ => None,
        }
    };
    let reports = BTreeMap::from_iter(heartbeat.damaged_replicas.iter().copied());
    reports
        .into_iter()
        .filter_map(change)
        .map(Record::PartitionChanged)
        .collect()
}

/// Returns true if the replica is damaged and enough other members of `isr` are not.
pub(super) fn should_leave_isr(
    image: &Image,
    liveness: &BrokerLiveness,
    config: ElectionConfig,
    id: PartitionId,
    isr: &[BrokerId],
    broker: BrokerId,
) -> bool {
    liveness.is_damaged(image, broker, id)
        && config.min_isr.max(1) <= intact_members(image, liveness, id, isr).len()
}

/// Returns the members of `isr` that can serve, in the order of the replicas.
fn intact_members(
    image: &Image,
    liveness: &BrokerLiveness,
    id: PartitionId,
    isr: &[BrokerId],
) -> Vec<BrokerId> {
    let Some(partition) = image.partition(id) else {
        return Vec::new();
    };
    let is_intact = |member: &BrokerId| {
        isr.contains(member)
            && image.brokers.get(member).is_some_and(|broker| broker.is_active())
            && image.is_replica_online(partition, *member)
            && !liveness.is_damaged(image, *member, id)
    };
    partition.replicas.iter().copied().filter(is_intact).collect()
}
