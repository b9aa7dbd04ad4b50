//! APIs for topics, partitions and leaders.

pub mod auto_create;
pub mod describe_topic_partitions;
pub mod metadata;
