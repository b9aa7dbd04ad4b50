//! Rate limiting for log lines about repeating events, so that a client that keeps retrying cannot fill the disk.
//!
//! This module must not log. The caller writes the line, with the count that it gets from here.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;

/// A limiter tracks at most this many keys at a time, because clients choose them.
pub const KEYS_MAX: usize = 64;

/// The time between two lines. It starts at `first`, and doubles after each line up to `max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogInterval {
    /// The time between the first and the second line.
    pub first: Duration,
    /// The upper limit.
    pub max: Duration,
}

impl LogInterval {
    /// One line a minute.
    pub const MINUTE: Self = Self {
        first: Duration::from_mins(1),
        max: Duration::from_mins(1),
    };
}

/// Limits the log lines about one repeating event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogLimiter {
    next_log_at: Moment,
    interval: LogInterval,
    unlogged: u64,
    has_logged: bool,
}

impl LogLimiter {
    /// Creates a limiter that allows its first line at `due`.
    #[must_use]
    pub fn new(due: Moment, interval: LogInterval) -> Self {
        Self {
            next_log_at: due,
            interval,
            unlogged: 0,
            has_logged: false,
        }
    }

    /// Counts an event. If a line is due, returns the number of events since the last line.
    pub fn record(&mut self, now: Moment) -> Option<u64> {
        self.unlogged += 1;
        if now < self.next_log_at {
            return None;
        }
        self.next_log_at = now.after(self.interval.first);
        self.interval.first = (self.interval.first * 2).min(self.interval.max);
        self.has_logged = true;
        Some(std::mem::take(&mut self.unlogged))
    }

    /// Returns true if it has allowed a line.
    #[must_use]
    pub fn has_logged(&self) -> bool {
        self.has_logged
    }
}

/// One [`LogLimiter`] for each key, such as a client address or an error.
#[derive(Debug)]
pub struct KeyedLogLimiter<K> {
    interval: LogInterval,
    limiters: BTreeMap<K, LogLimiter>,
}

impl<K: Ord> KeyedLogLimiter<K> {
    /// Creates a limiter that allows the first line of each key at once.
    #[must_use]
    pub fn new(interval: LogInterval) -> Self {
        Self {
            interval,
            limiters: BTreeMap::new(),
        }
    }

    /// Returns the limiter of a key, or `None` while [`KEYS_MAX`] other keys are being suppressed.
    pub fn limiter(&mut self, key: K, now: Moment) -> Option<&mut LogLimiter> {
        if !self.limiters.contains_key(&key) && self.limiters.len() >= KEYS_MAX {
            self.limiters.retain(|_, limiter| now < limiter.next_log_at);
            if self.limiters.len() >= KEYS_MAX {
                return None;
            }
        }
        Some(
            self.limiters
                .entry(key)
                .or_insert(LogLimiter::new(now, self.interval)),
        )
    }

    /// As [`LogLimiter::record`], for the limiter of `key`.
    pub fn record(&mut self, key: K, now: Moment) -> Option<u64> {
        self.limiter(key, now)?.record(now)
    }

    #[cfg(test)]
    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.limiters.keys()
    }
}

impl<K: Ord> Default for KeyedLogLimiter<K> {
    fn default() -> Self {
        Self::new(LogInterval::MINUTE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::from_start(Duration::from_secs(seconds))
    }

    /// Without the limiter, a broker that cannot create the offsets topic would log that ten times a second.
    #[test]
    fn a_key_is_logged_at_once_and_then_once_a_minute_with_a_count() {
        let mut limiter = KeyedLogLimiter::default();
        assert_eq!(limiter.record("too few brokers", at(1)), Some(1));
        assert!((2..61).all(|second| limiter.record("too few brokers", at(second)).is_none()));
        assert_eq!(limiter.record("a bad name", at(60)), Some(1), "another key");
        assert_eq!(limiter.record("too few brokers", at(61)), Some(60));
        assert_eq!(limiter.record("too few brokers", at(62)), None);
    }

    #[test]
    fn the_number_of_keys_is_bounded() {
        let mut limiter = KeyedLogLimiter::default();
        assert_eq!(
            (0..1_000).filter_map(|key| limiter.record(key, at(1))).count(),
            KEYS_MAX
        );
        assert_eq!(limiter.keys().count(), KEYS_MAX);
        assert_eq!(limiter.record(1_000, at(61)), Some(1));
        assert_eq!(limiter.keys().count(), 1);
    }
}
