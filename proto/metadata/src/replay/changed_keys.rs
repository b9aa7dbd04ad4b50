//! What replay notes beside its work, so that nobody must compare whole images to find what changed.

use std::collections::BTreeSet;

use crate::record::ConfigResource;
use ids::{BrokerId, PartitionId, TopicId};

/// The names of what replay changed, gathered while it runs. A name may be noted although nothing came of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedKeys {
    pub(crate) brokers: BTreeSet<BrokerId>,
    /// Created or deleted; changed partitions stand below.
    pub(crate) topics: BTreeSet<TopicId>,
    pub(crate) partitions: BTreeSet<PartitionId>,
    pub(crate) configs: BTreeSet<ConfigResource>,
    pub(crate) features: BTreeSet<String>,
    pub(crate) security: bool,
    pub(crate) producer_ids: bool,
}
