//! The planner's output. A partition is an index into [`crate::Cluster::partitions`].

use ids::{BrokerId, DirectoryId};
use metadata::balancer::Goal;

use crate::cluster::Partition;

/// The result of planning.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The most important first.
    pub moves: Vec<Move>,
    pub obstacles: Vec<Obstacle>,
    /// The partitions after all moves.
    pub partitions: Vec<Partition>,
}

/// One change to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Move {
    pub partition: usize,
    pub goal: Goal,
    pub kind: MoveKind,
    pub from: BrokerId,
    pub to: BrokerId,
}

/// What a move changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveKind {
    /// A new replica in this directory takes the old one's position. The directory is `UNASSIGNED` if any will do.
    Replica(DirectoryId),
    /// The replica moves to this directory of the same broker.
    Directory(DirectoryId),
    /// Another broker becomes the leader and the preferred leader.
    Leader,
}

/// The reason why a goal cannot be met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub goal: Goal,
    pub cause: Cause,
    pub partition: Option<usize>,
}

/// The cause of an [`Obstacle`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    NoLeader,
    Cancelled,
    /// A move of the partition makes no progress, and must end first.
    Stalled,
    OutrunsThrottle,
    /// Every suitable broker already has a replica.
    NoBroker,
    /// Only brokers without an object store could take the tiered partition.
    NoStore,
    NoSpace,
    /// The partition would span fewer racks.
    FewerRacks,
    /// The partition alone exceeds a broker's share.
    TooHeavy,
    /// A log directory of this broker stays above its limit.
    DiskOverLimit(BrokerId),
    /// This broker stays at this percentage of the mean.
    Overloaded(BrokerId, u64),
}
