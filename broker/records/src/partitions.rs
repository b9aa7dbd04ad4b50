//! Converts between a list of partitions and the form grouped by topic that records and requests use.

use std::collections::BTreeMap;

use broker_core::shard::TopicName;
use broker_core::transaction::TopicPartition;

/// Groups partitions by topic, as the wire format does.
pub fn group_by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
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
) -> impl Iterator<Item = TopicPartition> + use<'a> {
    let topic = TopicName::from(topic);
    indexes.iter().map(move |index| (topic.clone(), *index))
}
