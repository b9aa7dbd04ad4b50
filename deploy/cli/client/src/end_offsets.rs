//! Queries the start and end offsets of partitions of many topics, with one request for each leader.

use std::collections::BTreeMap;
use std::fmt;

use cli_io::error::CliError;
use serde::Serialize;

use super::client::Client;
use super::describe::TopicView;
use super::errors::check_error;
use super::fan_out::BrokerFanOut;
use super::offsets::{EARLIEST_TIMESTAMP, IsolationLevel, LATEST_TIMESTAMP, list_offsets_request};

/// A partition of a topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct TopicPartition {
    pub topic: String,
    pub partition: i32,
}

impl TopicPartition {
    /// Creates a topic-partition pair.
    pub fn new(topic: &str, partition: i32) -> Self {
        let topic = topic.to_owned();
        Self { topic, partition }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}", self.topic, self.partition)
    }
}

/// Returns the high watermarks of the partitions whose leaders respond.
pub async fn high_watermarks(
    brokers: &mut BrokerFanOut,
    topics: &[&TopicView],
) -> BTreeMap<TopicPartition, i64> {
    query_leaders(brokers, topics, LATEST_TIMESTAMP).await
}

/// Returns the log start offsets of the partitions whose leaders respond.
pub async fn log_starts(brokers: &mut BrokerFanOut, topics: &[&TopicView]) -> BTreeMap<TopicPartition, i64> {
    query_leaders(brokers, topics, EARLIEST_TIMESTAMP).await
}

async fn query_leaders(
    brokers: &mut BrokerFanOut,
    topics: &[&TopicView],
    timestamp: i64,
) -> BTreeMap<TopicPartition, i64> {
    let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for topic in topics {
        for (leader, partition) in topic
            .partitions
            .iter()
            .filter_map(|partition| Some((partition.leader?, partition.partition)))
        {
            by_leader
                .entry(leader)
                .or_default()
                .push(TopicPartition::new(&topic.name, partition));
        }
    }
    let query = async |leader, client: &mut Client| {
        list_offsets(
            client,
            &by_leader[&leader],
            timestamp,
            IsolationLevel::ReadUncommitted,
        )
        .await
    };
    let responses = brokers
        .call_each(by_leader.keys().copied(), query)
        .await
        .into_values();
    responses
        .flatten()
        .flatten()
        .filter_map(|(partition, end)| Some((partition, end.ok()?)))
        .collect()
}

/// Returns the end offset of each partition at this isolation level, or the leader's error.
///
/// # Errors
/// The leader does not respond.
pub async fn query_leader(
    client: &mut Client,
    partitions: &[TopicPartition],
    isolation: IsolationLevel,
) -> Result<Vec<(TopicPartition, Result<i64, String>)>, CliError> {
    list_offsets(client, partitions, LATEST_TIMESTAMP, isolation).await
}

async fn list_offsets(
    client: &mut Client,
    partitions: &[TopicPartition],
    timestamp: i64,
    isolation: IsolationLevel,
) -> Result<Vec<(TopicPartition, Result<i64, String>)>, CliError> {
    let request = list_offsets_request(group_by_topic(partitions.iter()), timestamp, isolation);
    let mut ends = Vec::new();
    for topic in client.call(9, &request).await?.1.topics {
        ends.extend(topic.partitions.iter().map(|item| {
            let end = check_error(item.error_code, None, "ListOffsets").map(|()| item.offset);
            (
                TopicPartition::new(&topic.name, item.partition_index),
                end.map_err(|error| error.to_string()),
            )
        }));
    }
    Ok(ends)
}

/// Returns the partition numbers of each topic.
pub fn group_by_topic<'a>(
    partitions: impl Iterator<Item = &'a TopicPartition>,
) -> impl Iterator<Item = (String, Vec<i32>)> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for tp in partitions {
        topics.entry(&tp.topic).or_default().push(tp.partition);
    }
    topics
        .into_iter()
        .map(|(name, indexes)| (name.to_owned(), indexes))
}
