//! The failures that a forecast covers, its inputs beyond the metadata, and its results.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, ControllerId, DirectoryId, PartitionId};

/// One thing that fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failure {
    Broker(BrokerId),
    /// One entry of a broker's `log.dirs`.
    Disk(BrokerId, DirectoryId),
    /// The brokers and the controllers of a rack.
    Rack(String),
    Controller(ControllerId),
}

/// A member of the controller quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    pub is_available: bool,
    pub rack: Option<String>,
}

/// The facts that the nodes report, and the metadata does not have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeFacts {
    pub voters: BTreeMap<ControllerId, Voter>,
    /// The brokers whose default for `flush.messages` is 1.
    pub syncing_brokers: BTreeSet<BrokerId>,
    /// The controllers' default for `unclean.leader.election.enable`.
    pub allows_unclean_elections: bool,
    /// The replicas that their brokers report as unusable.
    pub unusable: BTreeMap<BrokerId, BTreeSet<PartitionId>>,
}

impl NodeFacts {
    /// Returns the number of available voters that a failure leaves.
    pub(super) fn voters_after(&self, failure: Option<&Failure>) -> usize {
        let fails = |id: &ControllerId, voter: &Voter| match failure {
            Some(Failure::Controller(failed)) => failed == id,
            Some(Failure::Rack(rack)) => voter.rack.as_ref() == Some(rack),
            Some(Failure::Broker(_) | Failure::Disk(..)) | None => false,
        };
        let voters = self.voters.iter();
        voters
            .filter(|(id, voter)| voter.is_available && !fails(id, voter))
            .count()
    }

    pub(super) fn has_quorum_after(&self, failure: Option<&Failure>) -> bool {
        self.voters.len() < 2 * self.voters_after(failure)
    }
}

/// The reason why a partition does not tolerate a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weakness {
    /// No controller could elect a leader or shrink the ISR.
    NoQuorum,
    /// No other broker could take over the diskless partition.
    NoSuccessor,
    /// Its intended replicas would be enough, if all were in the ISR.
    OutOfSync,
    /// Its intended replication factor does not exceed this `min.insync.replicas`.
    TooFewReplicas { min_isr: usize },
    /// Fewer of its intended replicas than this `min.insync.replicas` are outside the rack.
    SharedRack { min_isr: usize },
}

/// What a failure stops or loses, beyond what has stopped already. Partitions are sorted by ID.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The partitions that have no leader while the failure lasts.
    pub offline: Vec<PartitionId>,
    /// The partitions that keep a leader, but acknowledge no write with `acks=all`.
    pub read_only: Vec<PartitionId>,
    /// The partitions that lose acknowledged records if the failed disks never return.
    pub lost: Vec<PartitionId>,
    /// The partitions that can lose acknowledged records even if the disks return after a power failure. A disk has no
    /// power failure of its own.
    pub lost_in_power_failure: Vec<PartitionId>,
    /// One entry for each partition of these lists.
    pub weaknesses: Vec<(PartitionId, Weakness)>,
    pub stops_quorum: bool,
    /// True if no running controller has the metadata, should the failed disks never return.
    pub loses_metadata: bool,
}

impl Cost {
    /// Returns true if the cluster tolerates the failure.
    #[must_use]
    pub fn is_harmless(&self) -> bool {
        self.weaknesses.is_empty() && !self.stops_quorum && !self.loses_metadata
    }
}
