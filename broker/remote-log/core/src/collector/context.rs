//! The inputs and the steps of the collector.

use std::sync::Arc;

use ids::Moment;
use metadata::image::Image;
use metadata::remote_log::RemoteChange;

use crate::step::StoreRequest;

/// The IDs of this broker's cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterName {
    pub cluster_id: String,
    /// Empty if the cluster has none.
    pub founding_id: String,
}

/// The current state of a registered broker.
#[derive(Clone, Copy, Debug)]
pub struct CollectorContext<'a> {
    pub image: &'a Arc<Image>,
    pub cluster: &'a ClusterName,
    pub now: Moment,
    /// A new random number for every call.
    pub random: u128,
}

/// The next step of the collector. Every step but `Wait` ends with a call of [`crate::Collector::complete`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CollectorStep {
    /// Wait until this time, or until the image changes.
    Wait(Moment),
    Store(StoreRequest),
    /// Upload a backup of the image under this key.
    CopyMetadata {
        key: String,
        image: Arc<Image>,
    },
    /// As [`crate::LeaderStep::Commit`].
    Commit(RemoteChange),
}
