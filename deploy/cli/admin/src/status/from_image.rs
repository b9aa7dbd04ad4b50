//! Lists the brokers and partitions from the controllers' metadata, for a cluster in which no broker responds.

use std::collections::BTreeMap;

use cli_client::describe::{PartitionView, TopicView};
use config::format_host_port;
use findings::snapshot::{BrokerView, PartitionsView, ReassignmentView};
use ids::{BrokerId, PartitionIndex};
use metadata::image::{Image, Partition, Topic};

use super::partitions::check_partitions;

/// Returns the registered brokers, each with its first listener.
pub fn brokers(image: &Image) -> Vec<BrokerView> {
    let brokers = image.brokers.iter().map(|(id, broker)| BrokerView {
        id: id.0,
        endpoint: (broker.endpoints.first()).map_or_else(String::new, |endpoint| {
            format_host_port(&endpoint.host, endpoint.port)
        }),
        rack: broker.rack.clone(),
        fenced: broker.fenced,
        cordoned: image.is_cordoned(*id),
        ..BrokerView::default()
    });
    brokers.collect()
}

/// Checks the partitions. A `min.insync.replicas` that is set only in the brokers' files is not in the metadata.
pub fn partitions(image: &Image) -> PartitionsView {
    let mut topics = Vec::new();
    let mut min_isrs = BTreeMap::new();
    let mut reassigning = Vec::new();
    for topic in image
        .topic_names
        .keys()
        .filter_map(|name| image.topic_by_name(name))
    {
        min_isrs.insert(topic.name.clone(), findings::configured_min_isr(image, topic));
        let moving = topic
            .partitions
            .iter()
            .filter(|(_, state)| state.is_reassigning());
        reassigning.extend(moving.map(|(index, state)| ReassignmentView {
            topic: topic.name.clone(),
            partition: index.0,
            replicas: numbers(&state.replicas),
            adding: numbers(&state.adding_replicas),
            removing: numbers(&state.removing_replicas),
        }));
        topics.push(topic_view(image, topic));
    }
    check_partitions(&topics, Some(&min_isrs), Some(reassigning))
}

/// Returns a topic with the state of its partitions.
pub fn topic_view(image: &Image, topic: &Topic) -> TopicView {
    let partitions = topic.partitions.iter();
    TopicView {
        name: topic.name.clone(),
        id: topic.id.to_string(),
        internal: false,
        partitions: partitions
            .map(|(index, state)| partition_view(image, *index, state))
            .collect(),
    }
}

fn partition_view(image: &Image, index: PartitionIndex, state: &Partition) -> PartitionView {
    let is_offline = |id: &&BrokerId| {
        image.brokers.get(*id).is_none_or(|broker| broker.fenced) || !image.is_replica_online(state, **id)
    };
    PartitionView {
        partition: index.0,
        leader: state.leader.map(|id| id.0),
        leader_epoch: Some(state.leader_epoch.0),
        replicas: numbers(&state.replicas),
        in_sync: numbers(&state.isr),
        offline: state.replicas.iter().filter(is_offline).map(|id| id.0).collect(),
        eligible_leaders: Some(numbers(&state.elr)),
        last_known_leaders: Some(numbers(state.last_known_leader.as_slice())),
    }
}

fn numbers(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|id| id.0).collect()
}
