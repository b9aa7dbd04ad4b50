//! Conversions for partitions, which messages identify by topic ID and index.

use ids::{PartitionId, PartitionIndex, TopicId};

use super::{MalformedField, parse_id};
use crate::v1;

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

impl From<PartitionId> for v1::PartitionId {
    fn from(id: PartitionId) -> Self {
        Self {
            topic_id: id.topic.to_string(),
            partition: id.index.0,
        }
    }
}

impl TryFrom<&v1::PartitionId> for PartitionId {
    type Error = MalformedField;

    fn try_from(message: &v1::PartitionId) -> Result<Self, MalformedField> {
        parse_partition(&message.topic_id, message.partition)
    }
}
