//! What the shell itself takes from the configuration. What decisions depend on is in `controller-core`.

use std::time::Duration;

use metadata::config::ControllerSettings;

use crate::quorum::{RETAINED_ENTRIES, RaftTiming};

/// How the quorum keeps time.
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

/// How often those who follow are told that there is nothing new.
#[must_use]
pub fn progress_interval(settings: &ControllerSettings) -> Duration {
    settings.idle_interval.unwrap_or(Duration::from_millis(500))
}
