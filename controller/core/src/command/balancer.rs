//! The changes that the balancer asks for.

use ids::{BrokerId, PartitionEpoch, PartitionId};
use metadata::balancer::BalancerMove;

/// One change to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalancerStep {
    pub partition: PartitionId,
    /// The state for which the step was planned. It is skipped if the partition has changed since.
    pub epoch: PartitionEpoch,
    pub action: BalancerAction,
}

/// What a [`BalancerStep`] does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancerAction {
    Start(BalancerMove),
    /// Makes this broker the leader and the preferred leader.
    Elect(BrokerId),
    Cancel,
    Throttle(u64),
}
