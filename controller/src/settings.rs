//! The shell's own settings. Those that decisions depend on are in `controller-core`.

use std::time::Duration;

use config::ControllerSettings;

use crate::quorum::{RETAINED_ENTRIES, RaftTiming};

/// Returns the election and snapshot settings of the quorum.
#[must_use]
pub fn timing(settings: &ControllerSettings) -> RaftTiming {
    RaftTiming {
        election_timeout_min: settings.election.min,
        election_timeout_max: settings.election.max,
        snapshot_bytes: settings.snapshots.bytes_between,
        snapshot_age: settings.snapshots.age_max,
        retained_entries: RETAINED_ENTRIES,
    }
}

/// Returns the interval of progress events to idle followers.
#[must_use]
pub fn progress_interval(settings: &ControllerSettings) -> Duration {
    settings.idle_interval.unwrap_or(Duration::from_millis(500))
}
