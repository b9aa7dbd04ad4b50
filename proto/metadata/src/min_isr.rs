//! The `min.insync.replicas` in force for a partition, and the cluster-wide value that the ELR depends on (R3.37).
//!
//! The cluster-wide value overrides every broker's file, and enabling the ELR removes the per-broker values. It must
//! therefore not be lower than the value that any broker applies.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId, TopicId};

use crate::feature::{ELIGIBLE_LEADER_REPLICAS, MIN_ISR_CONFIG, RequiredLevel};
use crate::image::{Image, Partition, Topic};
use crate::record::{ConfigResource, Record};

/// Returns the cluster-wide value, if one is set.
#[must_use]
pub fn cluster_wide(image: &Image) -> Option<u32> {
    dynamic(image, &ConfigResource::ClusterDefault)
}

/// Returns the value that each registered broker applies to topics without their own, or `None` where it is unknown.
/// Fenced brokers are included, because they may return.
pub fn by_broker(image: &Image) -> impl Iterator<Item = (BrokerId, Option<u32>)> + '_ {
    image.brokers.iter().map(|(id, broker)| {
        let overridden = dynamic(image, &ConfigResource::Broker(*id)).or_else(|| cluster_wide(image));
        (*id, overridden.or(broker.static_min_isr))
    })
}

/// Returns the highest value that a replica of the partition applies when it leads.
#[must_use]
pub fn highest_in_force(image: &Image, topic: &Topic, state: &Partition) -> usize {
    let of_replicas = || {
        let replicas = by_broker(image).filter(|(id, _)| state.replicas.contains(id));
        replicas.filter_map(|(_, value)| value).max()
    };
    let configured = of_topic(image, topic).or_else(of_replicas);
    effective(configured.unwrap_or(1) as usize, state)
}

/// Returns true if the metadata credits fewer replicas with a partition's committed records than its minimum. That may have
/// been raised since they were committed.
#[must_use]
pub fn exceeds_any_complete_replicas(image: &Image) -> bool {
    // Without the ELR, every replica that is down looks like that.
    if image.feature_level(ELIGIBLE_LEADER_REPLICAS) == 0 {
        return false;
    }
    let mut partitions = image.partitions().filter(|(id, _)| !image.is_diskless(id.topic));
    partitions.any(|(id, state)| {
        let is_complete =
            |broker: &&BrokerId| state.is_in_isr_or_elr(**broker) || state.last_known_elr.contains(broker);
        let complete = state.replicas.iter().filter(is_complete).count();
        (1..highest_in_force(image, &image.topics[&id.topic], state)).contains(&complete)
    })
}

/// Returns the ISR size that a partition needs to commit records (F-35). Replicas that a reassignment is adding are not
/// counted, or writes would stop until they have caught up.
#[must_use]
pub fn effective(configured: usize, state: &Partition) -> usize {
    let retained = state.retained_min_isr.unwrap_or(1) as usize;
    let replicas = state.replicas.len().saturating_sub(state.adding_replicas.len());
    configured.max(retained).min(replicas).max(1)
}

/// Returns the record that must precede a change of the resource's `min.insync.replicas`, if the change lowers it for any
/// partition. `after` is the image with the change.
#[must_use]
pub fn retention_record(before: &Image, after: &Image, resource: &ConfigResource) -> Option<Record> {
    let (topic, own_value) = match resource {
        ConfigResource::Topic(name) => (Some(before.topic_by_name(name)?.id), dynamic(after, resource)),
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => (None, None),
        ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => return None,
    };
    let lowered_to = own_value.or_else(|| by_broker(after).map(|(_, value)| value.unwrap_or(1)).min())?;
    let is_needed = RequiredLevel::FOR_AWAITED_SYNCS.is_met(before)
        && !retaining_partitions(before, topic, lowered_to).is_empty();
    is_needed.then_some(Record::MinIsrRetained { topic, lowered_to })
}

/// Returns the partitions that [`Record::MinIsrRetained`] changes, with their retained values.
pub(crate) fn retaining_partitions(
    image: &Image,
    topic: Option<TopicId>,
    lowered_to: u32,
) -> Vec<(PartitionId, Partition)> {
    let topics: Vec<&Topic> = match topic {
        Some(id) => image.topics.get(&id).map(AsRef::as_ref).into_iter().collect(),
        None => {
            let all = image.topics.values().map(AsRef::as_ref);
            all.filter(|topic| of_topic(image, topic).is_none()).collect()
        }
    };
    let of_brokers: BTreeMap<BrokerId, Option<u32>> = by_broker(image).collect();
    let mut retaining = Vec::new();
    for topic in topics.into_iter().filter(|topic| !image.is_diskless(topic.id)) {
        let own_value = of_topic(image, topic);
        for (index, state) in &topic.partitions {
            let of_replicas = state.replicas.iter().filter_map(|id| *of_brokers.get(id)?);
            let configured = own_value.or(of_replicas.max()).unwrap_or(1);
            let is_lowered = effective(lowered_to as usize, state) < effective(configured as usize, state);
            if is_lowered {
                let id = PartitionId {
                    topic: topic.id,
                    index: *index,
                };
                let mut after = Partition::clone(state);
                after.retained_min_isr = Some(configured);
                retaining.push((id, after));
            }
        }
    }
    retaining
}

/// Returns the cluster-wide value that enabling the ELR writes, or `None` if the current one stays. `controller` is the
/// active controller's static value.
#[must_use]
pub fn value_for_elr(image: &Image, controller: u32) -> Option<u32> {
    let current = cluster_wide(image);
    let in_force = by_broker(image).filter_map(|(_, value)| value);
    let highest = in_force.fold(current.unwrap_or(controller), u32::max);
    (current != Some(highest)).then_some(highest)
}

/// Returns the records that replace all per-broker values with one cluster-wide value.
#[must_use]
pub fn records_for_elr(image: &Image, controller: u32) -> Vec<Record> {
    let set =
        value_for_elr(image, controller).map(|value| record(ConfigResource::ClusterDefault, Some(value)));
    let per_broker = image.configs.keys().filter(|resource| {
        matches!(resource, ConfigResource::Broker(_)) && image.config(resource, MIN_ISR_CONFIG).is_some()
    });
    let removed = per_broker.map(|resource| record(resource.clone(), None));
    set.into_iter().chain(removed).collect()
}

/// Returns the record that raises the cluster-wide value of a new cluster to the static value of a joining broker.
///
/// A cluster is bootstrapped before any broker has registered, with the controller's value. The cluster counts as new
/// until it has a topic; after that, adding a broker must not change which writes are accepted. A value that comes from
/// no node's file was set by an operator, and is kept.
#[must_use]
pub fn record_for_new_broker(image: &Image, controller: u32, joining: u32) -> Option<Record> {
    let is_new_cluster = image.feature_level(ELIGIBLE_LEADER_REPLICAS) > 0 && image.topics.is_empty();
    let registered = image.brokers.values().filter_map(|broker| broker.static_min_isr);
    let from_files = registered.fold(controller, u32::max);
    (is_new_cluster && cluster_wide(image) == Some(from_files) && from_files < joining)
        .then(|| record(ConfigResource::ClusterDefault, Some(joining)))
}

/// Returns the value that is set on a topic.
#[must_use]
pub fn of_topic(image: &Image, topic: &Topic) -> Option<u32> {
    dynamic(image, &ConfigResource::Topic(topic.name.clone()))
}

fn dynamic(image: &Image, resource: &ConfigResource) -> Option<u32> {
    image.config(resource, MIN_ISR_CONFIG)?.trim().parse().ok()
}

fn record(resource: ConfigResource, value: Option<u32>) -> Record {
    Record::ConfigChanged {
        resource,
        key: MIN_ISR_CONFIG.to_owned(),
        value: value.map(|value| value.to_string()),
    }
}
