//! Lets the simulator's checkers see the decisions of coordinators, share partitions and remote logs as they are made.

use coordinator_core::{Effect, Record};
use groups_core::MemberId;
use ids::{LeaderEpoch, PartitionId};
use remote_log::LeaderStep;
use share_groups_core::{Acknowledgement, AcquiredRecords, SharePartition};

/// Watches a broker. It must not change anything, or take a lock of the broker.
pub trait Observer: Send + Sync {
    /// Is called as the event happens.
    fn observe(&self, event: Observed<'_>);
}

/// An event inside the broker.
#[derive(Clone, Copy)]
pub enum Observed<'a> {
    /// A coordinator starts to read its log from the beginning.
    ReplayStarted(PartitionId, LeaderEpoch),
    Replayed(PartitionId, LeaderEpoch, &'a Record),
    /// A coordinator starts to serve what it has replayed.
    CoordinatorLoaded(PartitionId, LeaderEpoch),
    /// A coordinator is about to apply these effects.
    CoordinatorEffects(PartitionId, LeaderEpoch, &'a [Effect]),
    ShareLocks {
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        member: &'a MemberId,
        change: LockChange<'a>,
    },
    /// The leader of a remote log is about to execute a step.
    LeaderStep(PartitionId, &'a LeaderStep),
}

/// A change to the records that a member of a share group holds.
#[derive(Clone, Copy)]
pub enum LockChange<'a> {
    Acquired(&'a [AcquiredRecords]),
    /// The share partition has applied these acknowledgements.
    Acknowledged(&'a [Acknowledgement], &'a SharePartition),
    /// The member's session has ended.
    Released,
}
