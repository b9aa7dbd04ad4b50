//! What runs out: room on the disk of a log directory, or descriptors and memory of this machine. What an operator is told of
//! it: that it is so, how much was refused since, that it is over. Clients that ask again and again must not fill another disk
//! with what is told of them.
//!
//! Must not: decide what a fault means for a log; [`partition_log::LogFault`] and the log's owner do.

use std::time::Duration;

use ids::Moment;
use observe::log_limiter::{LogInterval, LogLimiter};

/// A disk that has room is no longer full when nothing was refused for so long: a quota may be what is used up.
const OVER_AFTER: Duration = Duration::from_secs(2);

/// What was refused in a directory lately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Room {
    /// For want of room on its disk.
    full: Refusals,
    /// For want of anything else.
    short: Refusals,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Refusals {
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

impl Room {
    /// A write found no room. Returns, where that is to be told now, how many were refused since it was told last.
    pub fn refused(&mut self, now: Moment) -> Option<u64> {
        self.full.one_more(now)
    }

    /// Something was refused for want of descriptors or memory. Returns the same.
    pub fn ran_short(&mut self, now: Moment) -> Option<u64> {
        self.short.one_more(now)
    }

    /// Whether the disk is full as far as is known.
    pub fn is_full(&self) -> bool {
        self.full != Refusals::None
    }

    /// Its file system has room. Returns whether the disk was full, and no longer is.
    pub fn has_room(&mut self, now: Moment) -> bool {
        let is_over = matches!(self.full, Refusals::Some { last, .. } if last.after(OVER_AFTER) <= now);
        if is_over {
            self.full = Refusals::None;
        }
        is_over
    }
}

impl Refusals {
    fn one_more(&mut self, now: Moment) -> Option<u64> {
        let mut limiter = match *self {
            Refusals::None => LogLimiter::new(now, LogInterval::MINUTE),
            Refusals::Some { limiter, .. } => limiter,
        };
        let count = limiter.record(now);
        *self = Refusals::Some { limiter, last: now };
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
    fn a_full_disk_is_told_when_it_begins_then_once_a_minute_with_a_count_and_when_it_is_over() {
        let mut room = Room::default();
        assert!(!room.has_room(at(0)));
        assert_eq!(room.refused(at(1)), Some(1));
        let told: Vec<u64> = (2..61).filter_map(|second| room.refused(at(second))).collect();
        assert!(told.is_empty(), "{told:?}");
        assert_eq!(room.refused(at(61)), Some(60));
        assert_eq!(room.refused(at(62)), None);

        assert!(!room.has_room(at(63)), "refused a moment ago");
        assert!(room.has_room(at(64)));
        assert!(!room.has_room(at(65)));
        assert_eq!(room.refused(at(66)), Some(1));
    }
}
