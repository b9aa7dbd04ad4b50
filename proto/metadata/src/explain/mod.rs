//! Why something is as it is, and the cheapest step out of it: from an image, and from what its history left in a [`EventIndex`].
//! Without a history the same is said, without times and reasons.
//!
//! Must not: guess. What the metadata does not show is not said.

mod broker;
mod cluster;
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
pub use topic::{group, topic};
