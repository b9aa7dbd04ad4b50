//! Load reports: the disk usage and traffic that brokers send to the active controller for its balancer. They are never
//! written to the metadata log.

use std::collections::BTreeMap;

use ids::{BrokerEpoch, BrokerId, DirectoryId, Offset, PartitionId};

/// The load of one broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadReport {
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    pub disks: Vec<DiskLoad>,
    /// Logs that were never written are left out, unless they have a failure.
    pub logs: BTreeMap<PartitionId, LogLoad>,
}

/// The file system of an online log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskLoad {
    pub directory: DirectoryId,
    /// Without the blocks that are reserved for other users.
    pub capacity_bytes: u64,
    /// Without the logs that wait for their deletion.
    pub used_bytes: u64,
}

/// The load of one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogLoad {
    pub directory: DirectoryId,
    /// The local bytes.
    pub size_bytes: u64,
    pub log_end: Offset,
    /// `None` unless the broker has been the leader since its previous report.
    pub rates: Option<ByteRates>,
    /// The log is being copied to another log directory.
    pub is_moving: bool,
    /// The balancer's move to another log directory has failed, or an operator has replaced it.
    pub is_move_abandoned: bool,
    /// The size of the copy in the other log directory. `None` if there is none, or the broker runs an older release.
    pub moved_bytes: Option<u64>,
    pub copy_failure: Option<CopyFailure>,
}

/// The reason why a follower could not copy the records at the end of its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyFailure {
    /// The leader cannot read the records, or sends corrupt ones.
    LeaderLog,
    /// The follower cannot write its log.
    OwnLog,
    ObjectStore,
}

/// The bytes per second of a partition's clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ByteRates {
    pub produced: u64,
    pub consumed: u64,
}
