//! Restart leases and maintenance mode, as the metadata stores them. The controller decides who gets a lease.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ids::{BrokerEpoch, BrokerId, ControllerId};

/// A controller or a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterNode {
    Controller(ControllerId),
    Broker(BrokerId),
}

impl ClusterNode {
    /// Returns the node's ID if it is a broker.
    #[must_use]
    pub fn broker(self) -> Option<BrokerId> {
        match self {
            Self::Broker(id) => Some(id),
            Self::Controller(_) => None,
        }
    }

    /// Returns `process.roles` and `node.id`.
    #[must_use]
    pub fn role_and_id(self) -> (&'static str, i32) {
        match self {
            Self::Controller(id) => ("controller", id.0),
            Self::Broker(id) => ("broker", id.0),
        }
    }
}

impl fmt::Display for ClusterNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (role, id) = self.role_and_id();
        write!(f, "{role} {id}")
    }
}

/// The permission for one node to be down. Every other decision on a lease counts that node as gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartLease {
    /// The tool that took the lease; `None` if the node took it for its own graceful shutdown.
    pub tool: Option<String>,
    /// The epoch of the broker process that is to stop. `None` for a controller.
    pub broker_epoch: Option<BrokerEpoch>,
}

impl RestartLease {
    /// Returns what the lease was taken for.
    #[must_use]
    pub fn purpose(&self) -> &str {
        self.tool.as_deref().unwrap_or("a graceful shutdown")
    }
}

/// The nodes that are restarting or in maintenance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestartImage {
    pub leases: BTreeMap<ClusterNode, RestartLease>,
    /// The brokers that lead only the partitions that no other broker can lead.
    pub maintenance: BTreeSet<BrokerId>,
}

impl RestartImage {
    pub(crate) fn set_lease(&mut self, node: ClusterNode, lease: Option<RestartLease>) {
        match lease {
            Some(lease) => self.leases.insert(node, lease),
            None => self.leases.remove(&node),
        };
    }

    pub(crate) fn set_maintenance(&mut self, broker: BrokerId, is_on: bool) {
        if is_on {
            self.maintenance.insert(broker)
        } else {
            self.maintenance.remove(&broker)
        };
    }
}
