//! Completes the partition changes that wait for [`metadata::image::Partition::replicas_to_sync`].
//!
//! A replica reports its sync with the partition epoch in which it began. Any later change of the partition therefore
//! needs new syncs, which cover the records up to that change.

use ids::{BrokerId, PartitionId};
use metadata::image::Image;
use metadata::record::Record;

use super::election::PartitionChangeBuilder;
use crate::election_config::ElectionConfigCache;
use crate::liveness::BrokerLiveness;
use crate::settings::Settings;

/// Returns the changes for those of the partitions whose replicas have all synced.
#[must_use]
pub fn complete(
    image: &Image,
    settings: &Settings,
    liveness: &BrokerLiveness,
    partitions: impl Iterator<Item = PartitionId>,
) -> Vec<Record> {
    let mut config = ElectionConfigCache::new(image, settings);
    let change_for = |id: PartitionId| {
        let state = image.partition(id)?;
        let mut replicas = state.replicas_to_sync().peekable();
        replicas.peek()?;
        if !replicas.all(|broker| liveness.has_synced(image, broker, id)) {
            return None;
        }
        // A replica that is removed may have the only intact copy of the damaged batches.
        let stays_damaged = |broker: &BrokerId| {
            !state.removing_replicas.contains(broker) && liveness.is_damaged(image, *broker, id)
        };
        if !state.removing_replicas.is_empty() && state.isr.iter().any(stays_damaged) {
            return None;
        }
        PartitionChangeBuilder::new(id, state, image, config.for_topic(&image.topics[&id.topic]))
            .with_synced_replicas()
            .build()
    };
    partitions
        .filter_map(change_for)
        .map(Record::PartitionChanged)
        .collect()
}
