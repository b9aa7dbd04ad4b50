//! The nodes that can be stopped, and the ways to stop them.

use ids::{BrokerId, ControllerId};
use metadata::restart::ClusterNode;

/// The fault injected into a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    Kill,
    Term,
    Pause,
}

/// Returns the controller with this ID.
pub const fn controller_node(id: i32) -> ClusterNode {
    ClusterNode::Controller(ControllerId(id))
}

/// Returns the broker with this ID.
pub const fn broker_node(id: i32) -> ClusterNode {
    ClusterNode::Broker(BrokerId(id))
}
