//! What is still to come of a fault that takes several steps.

use controller_core::command::UpgradeType;

/// One thing that the operator of an upgrade does.
#[derive(Clone, Copy, Debug)]
pub(super) enum UpgradeStep {
    /// Restarts a broker with this release.
    Roll(i32),
    /// With the older one.
    RollBack(i32),
    Level(i16, UpgradeType),
    /// Sets or removes a quota.
    Quota(bool),
}

/// One part of the loss of all that are in sync.
#[derive(Clone, Debug)]
pub(super) enum IsrLossStep {
    /// A follower hears its leader no more.
    Partition(i32, i32),
    /// The leader is killed, and the way to it is free again.
    Kill(i32, Vec<i32>),
}
