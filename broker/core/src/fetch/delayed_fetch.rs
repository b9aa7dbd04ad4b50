//! Decides which events wake a delayed fetch (F-14). The shell then reads its partitions again, and
//! [`super::FetchBudget`] decides whether it completes (F-13).

use super::FetchIsolation;

/// A log event that may wake delayed fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WakeReason {
    /// A download from the object store ended.
    Downloaded,
    Appended,
    /// The high watermark moved, on the leader or on a follower that learned it from the leader.
    HighWatermarkMoved,
    /// The role, leader or leader epoch changed, or the replica was removed.
    RoleChanged,
    /// The log start offset or the assignment changed. The next response reports that, but no fetch ends early for it.
    StateChanged,
}

/// Returns true if a delayed fetch with this isolation must be checked again after the event (F-14).
#[must_use]
pub fn should_wake(wake: WakeReason, bound: FetchIsolation) -> bool {
    match (wake, bound) {
        (WakeReason::RoleChanged, _)
        | (WakeReason::Appended, FetchIsolation::LogEnd)
        | (
            WakeReason::HighWatermarkMoved | WakeReason::Downloaded,
            FetchIsolation::HighWatermark | FetchIsolation::LastStable,
        ) => true,
        (WakeReason::StateChanged, _)
        | (WakeReason::Appended, FetchIsolation::HighWatermark | FetchIsolation::LastStable)
        | (WakeReason::HighWatermarkMoved | WakeReason::Downloaded, FetchIsolation::LogEnd) => false,
    }
}
