//! Explains the state of a resource and suggests the least costly remedy, from an image and an [`EventIndex`] of its
//! history. Without a history, explanations lack only times and reasons.
//!
//! This module must not guess. An explanation states only what the metadata shows.

mod broker;
mod cluster;
mod deferred_election;
mod diskless;
mod event_index;
mod explanation;
mod feature;
mod partition;
mod topic;

pub use broker::broker;
pub use cluster::cluster;
pub use event_index::EventIndex;
pub use explanation::{Explanation, Finding, Health};
pub use feature::feature;
pub use partition::partition;
pub use topic::{group, partitions, topic};
