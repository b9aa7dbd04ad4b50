//! Chooses the cluster-wide `min.insync.replicas` that the ELR depends on (R3.37).
//!
//! The cluster-wide value overrides every broker's file, and enabling the ELR removes the per-broker values. It must
//! therefore not be lower than the value that any broker applies.

use ids::BrokerId;

use crate::feature::{ELIGIBLE_LEADER_REPLICAS, MIN_ISR_CONFIG};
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
    let configured = dynamic(image, &ConfigResource::Topic(topic.name.clone())).or_else(of_replicas);
    let configured = usize::try_from(configured.unwrap_or(1)).unwrap_or(usize::MAX);
    configured.min(state.replicas.len() - state.adding_replicas.len())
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
