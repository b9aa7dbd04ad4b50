//! Partitions in messages: a topic's id and an index.

use ids::{PartitionId, PartitionIndex, TopicId};

use super::{MalformedField, parse_id};

/// The partition that a message names.
///
/// # Errors
/// [`MalformedField`] when the topic's id is none.
pub fn parse_partition(topic_id: &str, index: i32) -> Result<PartitionId, MalformedField> {
    Ok(PartitionId {
        topic: TopicId(parse_id("topic_id", topic_id)?),
        index: PartitionIndex(index),
    })
}
