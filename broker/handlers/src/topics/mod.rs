//! APIs for topics, partitions and leaders.

pub mod describe_topic_partitions;
pub mod metadata;
