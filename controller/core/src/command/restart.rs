//! Commands for restart leases, and the reason for a denial.

use std::collections::BTreeSet;

use ids::ControllerId;
use metadata::restart::ClusterNode;

/// A request for a node's restart lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcquireRestartLease {
    pub node: ClusterNode,
    /// The tool that will restart the node; `None` if the node itself is shutting down.
    pub tool: Option<String>,
    /// The in-sync replicas that must remain beyond the minimum, if that is more than `restart.lease.isr.margin`.
    pub isr_margin: usize,
    pub quorum: VoterHealth,
}

/// The leader's view of the voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterHealth {
    pub voters: BTreeSet<ControllerId>,
    /// The voters that respond and are caught up.
    pub available: BTreeSet<ControllerId>,
    /// True while a change of the voter set is in progress.
    pub is_changing: bool,
}

/// The reason why a node may not restart now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseDenial {
    pub node: ClusterNode,
    /// True if the node itself waits to shut down.
    pub is_shutting_down: bool,
    /// A sentence that names the blocking partitions or voters, and the holders of other leases.
    pub reason: String,
}
