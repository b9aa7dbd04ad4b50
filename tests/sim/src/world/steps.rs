//! The remaining steps of multi-step faults.

use std::time::Duration;

use controller_core::command::UpgradeType;
use ids::PartitionId;

use crate::plan::Fault;

/// One operator action during an upgrade.
#[derive(Clone, Copy, Debug)]
pub(super) enum UpgradeStep {
    /// Restarts a broker with this release.
    Roll(i32),
    /// Restarts a broker with the older release.
    RollBack(i32),
    /// Sets the level of a feature.
    Level(&'static str, i16, UpgradeType),
    /// Sets or removes a quota.
    Quota(bool),
}

/// One step in the loss of a whole ISR.
#[derive(Clone, Debug)]
pub(super) enum IsrLossStep {
    /// Partitions a follower from its leader.
    Partition(i32, i32),
    /// Kills the leader and heals the partitions to its followers.
    Kill(i32, Vec<i32>),
}

/// One step towards the cancellation of a stuck move.
#[derive(Clone, Copy, Debug)]
pub(super) enum StuckMoveStep {
    /// Kills the last original follower, for this long.
    Kill(i32, Duration),
    Cancel(PartitionId, Fault),
    /// Cuts the power of this broker, if the guarantee allows it.
    LosePower(i32, Fault),
}

/// One step of a recovery of the quorum during which a broker lacks records.
#[derive(Clone, Copy, Debug)]
pub(super) enum LossyRecoveryStep {
    Kill(i32),
    /// Cuts the power of this broker or replaces its disk, if the guarantee allows it.
    LoseData(i32, Fault),
    RollBack(Fault),
    Stop(i32),
}
