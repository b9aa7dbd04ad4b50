//! Topics: creating and deleting them, giving them more partitions, and where new replicas go (R2).
//!
//! What becomes of a partition afterwards is decided in [`crate::leaders`], what its topic's configuration may be in
//! [`crate::configs`].

pub mod create_partitions;
pub mod create_topics;
pub mod delete_topics;
mod names;
pub mod placement;
pub(crate) mod replicas;
mod request;
