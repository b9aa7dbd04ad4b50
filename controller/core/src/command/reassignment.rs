//! What can be asked about the replicas of partitions that exist.

use ids::BrokerId;

/// Other replicas for some partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionReassignments {
    /// Each is judged by itself.
    pub partitions: Vec<Reassignment>,
    /// A target of another size is refused.
    pub keep_replication_factor: bool,
    /// Zero or less is refused (R0.4).
    pub timeout_ms: i32,
}

/// Other replicas for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The topic, as given.
    pub topic: String,
    /// The partition, as given.
    pub partition: i32,
    /// The preferred leader first; `None` cancels the reassignment in progress.
    pub target: Option<Vec<BrokerId>>,
}
