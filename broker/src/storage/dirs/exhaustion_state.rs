//! What runs out: room on the disk of a log directory, or descriptors and memory of this machine. What an operator is told of
//! it: that it is so, how much was refused since, that it is over. Clients that ask again and again must not fill another disk
//! with what is told of them.
//!
//! Must not: decide what a fault means for a log; [`partition_log::LogFault`] and the log's owner do.

use std::time::Duration;

use ids::Moment;
use observe::log_limiter::{LogInterval, LogLimiter};

/// A disk that has room is no longer full when nothing was refused for so long: a quota may be what is used up.
const RECOVERED_AFTER: Duration = Duration::from_secs(2);

/// What was refused in a directory lately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExhaustionState {
    /// For want of room on its disk.
    disk_full: Rejections,
    /// For want of anything else.
    resources: Rejections,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Rejections {
    /// None as far as is known.
    #[default]
    None,
    Some {
        /// When that is to be told.
        limiter: LogLimiter,
        /// The last time.
        last: Moment,
    },
}

impl ExhaustionState {
    /// A write found no room. Returns, where that is to be told now, how many were refused since it was told last.
    pub fn record_disk_full(&mut self, now: Moment) -> Option<u64> {
        self.disk_full.record(now)
    }

    /// Something was refused for want of descriptors or memory. Returns the same.
    pub fn record_shortage(&mut self, now: Moment) -> Option<u64> {
        self.resources.record(now)
    }

    /// Whether the disk is full as far as is known.
    pub fn is_full(&self) -> bool {
        self.disk_full != Rejections::None
    }

    /// Its file system has room. Returns whether the disk was full, and no longer is.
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
