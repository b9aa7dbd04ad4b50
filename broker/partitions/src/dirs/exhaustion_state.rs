//! Tracks exhaustion of a log directory's disk space and of the machine's file descriptors and memory. The operator
//! sees when it starts, how many operations failed since, and when it ends. Logging is rate-limited, so that retrying
//! clients cannot fill another disk with log lines.
//!
//! This module must not decide what an error means for a log. [`local_log::LogFault`] and the log's owner decide
//! that.

use std::time::Duration;

use ids::Moment;
use observe::log_limiter::{LogInterval, LogLimiter};

/// A disk with free space stops counting as full after this long without a failure. The cause may be a quota, which
/// free space does not show.
const RECOVERED_AFTER: Duration = Duration::from_secs(2);

/// The recent exhaustion failures of one directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExhaustionState {
    /// Failures because the disk is full.
    disk_full: Rejections,
    /// Failures because of file descriptors or memory.
    resources: Rejections,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Rejections {
    #[default]
    None,
    Some {
        limiter: LogLimiter,
        /// The time of the last failure.
        last: Moment,
    },
}

impl ExhaustionState {
    /// Records a write that failed on a full disk. If it should be logged now, returns the number of failures since the
    /// last log line.
    pub fn record_disk_full(&mut self, now: Moment) -> Option<u64> {
        self.disk_full.record(now)
    }

    /// Like [`Self::record_disk_full`], for running out of file descriptors or memory.
    pub fn record_shortage(&mut self, now: Moment) -> Option<u64> {
        self.resources.record(now)
    }

    /// Returns true if the disk is considered full.
    pub fn is_full(&self) -> bool {
        self.disk_full != Rejections::None
    }

    /// Clears the full state if no write failed recently, and returns true if it did. Call it when the file system has
    /// free space.
    pub fn maybe_clear_full(&mut self, now: Moment) -> bool {
        let is_cleared =
            matches!(self.disk_full, Rejections::Some { last, .. } if last.after(RECOVERED_AFTER) <= now);
        if is_cleared {
            self.disk_full = Rejections::None;
        }
        is_cleared
    }
}

impl Rejections {
    fn record(&mut self, now: Moment) -> Option<u64> {
        let mut limiter = match *self {
            Rejections::None => LogLimiter::new(now, LogInterval::MINUTE),
            Rejections::Some { limiter, .. } => limiter,
        };
        let count = limiter.record(now);
        *self = Rejections::Some { limiter, last: now };
        count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::from_start(Duration::from_secs(seconds))
    }

    #[test]
    fn full_disk_is_logged_at_first_then_once_a_minute_and_on_recovery() {
        let mut state = ExhaustionState::default();
        assert!(!state.maybe_clear_full(at(0)));
        assert_eq!(state.record_disk_full(at(1)), Some(1));
        let to_log: Vec<u64> = (2..61)
            .filter_map(|second| state.record_disk_full(at(second)))
            .collect();
        assert!(to_log.is_empty(), "{to_log:?}");
        assert_eq!(state.record_disk_full(at(61)), Some(60));
        assert_eq!(state.record_disk_full(at(62)), None);

        assert!(!state.maybe_clear_full(at(63)), "refused a moment ago");
        assert!(state.maybe_clear_full(at(64)));
        assert!(!state.maybe_clear_full(at(65)));
        assert_eq!(state.record_disk_full(at(66)), Some(1));
    }
}
