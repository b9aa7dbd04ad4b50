//! Conversions for partitions, which messages identify by topic ID and index.

use ids::{PartitionId, PartitionIndex, TopicId};

use super::{MalformedField, parse_id};

/// Parses the partition that a message names.
///
/// # Errors
/// [`MalformedField`] if the topic ID is invalid.
pub fn parse_partition(topic_id: &str, index: i32) -> Result<PartitionId, MalformedField> {
    Ok(PartitionId {
        topic: TopicId(parse_id("topic_id", topic_id)?),
        index: PartitionIndex(index),
    })
}
