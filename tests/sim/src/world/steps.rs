//! What is still to come of a fault that takes several steps.

use controller_core::command::UpgradeType;

/// One thing that the operator of an upgrade does.
#[derive(Clone, Copy, Debug)]
pub(super) enum Upgrading {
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
pub(super) enum Losing {
    /// A follower hears its leader no more.
    Cut(i32, i32),
    /// The leader is killed, and the way to it is free again.
    Kill(i32, Vec<i32>),
}
