//! Commands that reassign the replicas of existing partitions.

use ids::BrokerId;

/// A request to start or cancel reassignments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionReassignments {
    /// Each entry succeeds or fails independently.
    pub partitions: Vec<Reassignment>,
    /// Rejects a target that would change the replication factor.
    pub keep_replication_factor: bool,
    /// A timeout of zero or less is rejected (R0.4).
    pub timeout_ms: i32,
}

/// The target replicas of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    pub topic: String,
    pub partition: i32,
    /// The preferred leader first; `None` cancels the reassignment in progress.
    pub target: Option<Vec<BrokerId>>,
}
