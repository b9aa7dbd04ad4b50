//! Change tracking during replay, so that a delta can be built without comparing whole images.

use std::collections::BTreeSet;

use crate::record::ConfigResource;
use ids::{BrokerId, PartitionId, TopicId};

/// The keys that replay touched. A key may be listed although its value did not change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedKeys {
    pub(crate) brokers: BTreeSet<BrokerId>,
    /// Created or deleted topics. Partition changes are in `partitions`.
    pub(crate) topics: BTreeSet<TopicId>,
    pub(crate) partitions: BTreeSet<PartitionId>,
    pub(crate) configs: BTreeSet<ConfigResource>,
    pub(crate) features: BTreeSet<String>,
    pub(crate) security: bool,
    pub(crate) producer_ids: bool,
}
