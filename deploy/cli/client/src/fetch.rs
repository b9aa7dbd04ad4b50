//! Builds a consumer's Fetch request for partitions of one topic.

use std::collections::BTreeMap;

use wire::messages::FetchRequest;
use wire::messages::fetch::{FetchPartition, FetchTopic};

use super::TopicLeaders;
use super::offsets::IsolationLevel;

/// The newest Fetch version that the CLI uses.
pub const FETCH_VERSION: i16 = 17;

/// The limits of a fetch. The first batch of a response may exceed both sizes.
#[derive(Clone, Copy, Debug)]
pub struct FetchLimits {
    /// The time that the broker may wait for records.
    pub max_wait_ms: i32,
    pub partition_bytes: i32,
    pub response_bytes: i32,
}

/// Builds a request from the fetch offset of each partition.
pub fn fetch_request(
    topic: &TopicLeaders,
    offsets: &BTreeMap<i32, i64>,
    isolation: IsolationLevel,
    limits: FetchLimits,
) -> FetchRequest {
    let partition = |(index, offset): (&i32, &i64)| FetchPartition {
        partition: *index,
        fetch_offset: *offset,
        partition_max_bytes: limits.partition_bytes,
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms: limits.max_wait_ms,
        min_bytes: 1,
        max_bytes: limits.response_bytes,
        isolation_level: isolation.id(),
        topics: vec![FetchTopic {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partitions: offsets.iter().map(partition).collect(),
        }],
        ..Default::default()
    }
}
