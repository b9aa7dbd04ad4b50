//! Creates and deletes topics, adds partitions, and places new replicas (R2).
//!
//! [`crate::leaders`] handles later changes to a partition, and [`crate::configs`] handles topic configuration.

pub mod create_partitions;
pub mod create_topics;
pub mod delete_topics;
pub(crate) mod names;
pub mod placement;
pub(crate) mod replicas;
mod request;
