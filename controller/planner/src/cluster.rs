//! The planner's input: a cluster as it will be once the moves in progress have finished.

use std::collections::BTreeSet;

use ids::{BrokerId, DirectoryId};
use metadata::balancer::Goal;

/// The brokers and partitions to plan for. A replica on a broker that is not listed stays where it is.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    pub brokers: Vec<Broker>,
    pub topics: Vec<Topic>,
    pub partitions: Vec<Partition>,
}

/// A broker.
#[derive(Clone, Debug)]
pub struct Broker {
    pub id: BrokerId,
    pub rack: Option<String>,
    pub availability: Availability,
    /// Empty if its disk space is unknown. It is then assumed to be enough.
    pub disks: Vec<Disk>,
}

/// What a broker may be given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    /// Replicas and leaders.
    Open,
    /// Only diskless partitions.
    Ephemeral,
    /// Nothing, but it keeps what it has.
    Closed,
    /// Nothing, and its replicas must be replaced.
    Leaving,
}

/// A log directory.
#[derive(Clone, Copy, Debug)]
pub struct Disk {
    pub id: DirectoryId,
    pub capacity_bytes: u64,
    /// With the arriving replicas at their final size.
    pub used_bytes: u64,
    /// The part of `used_bytes` that moves will free. No replica may count on it, because moves finish in any order.
    pub leaving_bytes: u64,
    pub is_cordoned: bool,
}

impl Disk {
    /// Returns this percentage of the capacity.
    pub(crate) fn share(&self, percent: u64) -> u64 {
        (u128::from(self.capacity_bytes) * u128::from(percent) / 100) as u64
    }

    /// Returns the bytes above this percentage once all moves have finished.
    pub(crate) fn excess(&self, percent: u64) -> u64 {
        self.used_bytes
            .saturating_sub(self.leaving_bytes)
            .saturating_sub(self.share(percent))
    }
}

/// A topic.
#[derive(Clone, Debug, Default)]
pub struct Topic {
    /// `preferred.leader.rack`.
    pub leader_rack: Option<String>,
    /// For a diskless topic, the brokers that may lead it.
    pub diskless_leaders: Option<Vec<BrokerId>>,
    /// For a tiered topic, the brokers without an object store. They get neither its replicas nor its leaders.
    pub brokers_without_store: Vec<BrokerId>,
}

impl Topic {
    /// Describes a classic topic with this value of `preferred.leader.rack`.
    #[must_use]
    pub fn classic(leader_rack: Option<&str>) -> Self {
        let leader_rack = leader_rack.map(str::trim).filter(|rack| !rack.is_empty());
        Self {
            leader_rack: leader_rack.map(str::to_owned),
            ..Self::default()
        }
    }
}

/// A partition.
#[derive(Clone, Debug, Default)]
pub struct Partition {
    /// An index into [`Cluster::topics`].
    pub topic: usize,
    /// The preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// One for each replica, or empty if they are unknown.
    pub directories: Vec<DirectoryId>,
    pub isr: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    /// The bytes that a new replica copies.
    pub size_bytes: u64,
    /// The bytes per second that clients exchange with the leader.
    pub traffic: u64,
    /// It is written faster than a throttled replica could catch up.
    pub outruns_throttle: bool,
    /// Its logs cannot move between the log directories of a broker.
    pub keeps_directory: bool,
    pub restriction: Option<Restriction>,
}

impl Partition {
    /// Returns true if even the goals that protect no data may change it.
    pub(crate) fn is_settled(&self) -> bool {
        self.restriction.is_none() && self.leader.is_some()
    }

    pub(crate) fn position(&self, broker: BrokerId) -> Option<usize> {
        self.replicas.iter().position(|replica| *replica == broker)
    }

    /// Makes the replica at this position the leader and the preferred leader.
    pub(crate) fn prefer(&mut self, position: usize) {
        self.replicas.swap(0, position);
        if !self.directories.is_empty() {
            self.directories.swap(0, position);
        }
        self.leader = Some(self.replicas[0]);
    }

    /// Replaces a replica. As at the end of a reassignment, the preferred leader follows a leader that is removed.
    pub(crate) fn replace(&mut self, from: BrokerId, to: BrokerId) {
        if let Some(position) = self.position(from) {
            self.replicas[position] = to;
        }
        self.isr.retain(|member| *member != from);
        self.isr.push(to);
        if self.leader == Some(from) {
            self.leader = Some(self.replicas[0]);
        }
    }
}

/// A reason to leave a partition alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restriction {
    Moving,
    /// It is moving, and makes no progress.
    Stalled,
    /// An operator has recently cancelled its move.
    Cancelled,
    /// It has recently moved, or is under-replicated. Only the goals that protect data may move it.
    Unsettled,
}

/// The thresholds of a plan.
#[derive(Clone, Debug)]
pub struct Limits {
    /// A disk above this percentage is relieved.
    pub disk_limit_percent: u64,
    /// No disk is filled beyond this percentage, except by a repair.
    pub fill_percent: u64,
    pub repair_fill_percent: u64,
    /// Evening out starts at this difference from the mean, and continues while a move gains half as much.
    pub imbalance_percent: u64,
    pub imbalance_bytes_min: u64,
    pub imbalance_traffic_min: u64,
    /// The goals that an earlier plan has begun. They continue to their lower threshold.
    pub unfinished: BTreeSet<Goal>,
    /// An operator asks for the plan and applies it as a whole. It may then change a partition more than once, and may give
    /// up a rack to empty a broker.
    pub is_manual: bool,
}

impl Limits {
    /// Returns the limits of an operator's command.
    #[must_use]
    pub fn manual() -> Self {
        Self {
            disk_limit_percent: 100,
            fill_percent: 90,
            repair_fill_percent: 90,
            imbalance_percent: 3,
            imbalance_bytes_min: 0,
            imbalance_traffic_min: 0,
            unfinished: BTreeSet::new(),
            is_manual: true,
        }
    }
}
