//! Converts between a list of partitions and the form grouped by topic that records and requests use.

use std::collections::BTreeMap;

use ids::{PartitionId, PartitionIndex, TopicId, Uuid};

use crate::TopicName;

/// Groups partitions by topic, as the wire format does.
pub fn group_by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a (TopicName, i32)>,
) -> Vec<(String, Vec<i32>)> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, index) in partitions {
        topics.entry(topic.as_str()).or_default().push(*index);
    }
    topics
        .into_iter()
        .map(|(topic, indexes)| (topic.to_owned(), indexes))
        .collect()
}

/// Expands one topic's partition indexes from the wire format.
pub fn topic_partitions<'a>(
    topic: &str,
    indexes: &'a [i32],
) -> impl Iterator<Item = (TopicName, i32)> + use<'a> {
    let topic = TopicName::from(topic);
    indexes.iter().map(move |index| (topic.clone(), *index))
}

/// Groups sorted partitions by topic ID, as the wire format does.
pub fn group_by_topic_id<'a>(
    partitions: impl IntoIterator<Item = &'a PartitionId>,
) -> Vec<(TopicId, Vec<i32>)> {
    let mut topics: Vec<(TopicId, Vec<i32>)> = Vec::new();
    for partition in partitions {
        match topics.last_mut().filter(|(topic, _)| *topic == partition.topic) {
            Some((_, indexes)) => indexes.push(partition.index.0),
            None => topics.push((partition.topic, vec![partition.index.0])),
        }
    }
    topics
}

/// Expands the partition indexes of a topic ID from the wire format.
pub fn partition_ids(topic: Uuid, indexes: &[i32]) -> impl Iterator<Item = PartitionId> {
    indexes.iter().map(move |index| PartitionId {
        topic: TopicId(topic),
        index: PartitionIndex(*index),
    })
}
