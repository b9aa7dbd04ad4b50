//! Converts the identity of a node.

use ids::{BrokerId, ControllerId};
use metadata::restart::ClusterNode;

use crate::v1;

impl From<ClusterNode> for v1::ClusterNode {
    fn from(node: ClusterNode) -> Self {
        Self {
            id: node.role_and_id().1,
            is_controller: node.broker().is_none(),
        }
    }
}

impl From<v1::ClusterNode> for ClusterNode {
    fn from(node: v1::ClusterNode) -> Self {
        if node.is_controller {
            Self::Controller(ControllerId(node.id))
        } else {
            Self::Broker(BrokerId(node.id))
        }
    }
}
