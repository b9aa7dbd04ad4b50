//! Time: a monotonic clock for durations and deadlines, and a wall clock for stored timestamps.
//!
//! This module must not mix the two. A deadline is never computed from the wall clock, which can be set back.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use ids::Moment;

/// Wall-clock time in milliseconds since 1970-01-01 UTC. It may jump, also backwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WallMs(pub i64);

impl std::fmt::Display for WallMs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// The two clocks of a machine.
pub trait Clock: Send + Sync + 'static {
    /// Returns the monotonic time.
    fn now(&self) -> Moment;

    /// Returns the wall-clock time.
    fn wall(&self) -> WallMs;
}

/// The clocks of the operating system.
#[derive(Clone, Copy, Debug)]
pub struct OsClock {
    origin: Instant,
}

impl OsClock {
    /// Creates a clock whose monotonic time starts now.
    pub fn new() -> OsClock {
        OsClock {
            origin: Instant::now(),
        }
    }
}

impl Default for OsClock {
    fn default() -> OsClock {
        OsClock::new()
    }
}

impl Clock for OsClock {
    fn now(&self) -> Moment {
        Moment::from_start(self.origin.elapsed())
    }

    fn wall(&self) -> WallMs {
        // A clock set before 1970 reads as 1970, since no caller could handle it better.
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        WallMs(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
    }
}

/// A simulated clock that moves only when it is advanced.
#[derive(Debug, Default)]
pub struct SimClock {
    now_ns: AtomicU64,
    wall_ms: AtomicI64,
}

impl SimClock {
    /// Creates a clock at monotonic zero and the given wall time.
    pub fn new(wall: WallMs) -> SimClock {
        SimClock {
            now_ns: AtomicU64::new(0),
            wall_ms: AtomicI64::new(wall.0),
        }
    }

    /// Moves both clocks forward.
    pub fn advance(&self, by: Duration) {
        self.now_ns
            .fetch_add(u64::try_from(by.as_nanos()).unwrap_or(u64::MAX), Ordering::SeqCst);
        self.wall_ms.fetch_add(
            i64::try_from(by.as_millis()).unwrap_or(i64::MAX),
            Ordering::SeqCst,
        );
    }

    /// Sets only the wall clock, as an operator or a time daemon does.
    pub fn set_wall(&self, wall: WallMs) {
        self.wall_ms.store(wall.0, Ordering::SeqCst);
    }
}

impl Clock for SimClock {
    fn now(&self) -> Moment {
        Moment::from_nanos(self.now_ns.load(Ordering::SeqCst))
    }

    fn wall(&self) -> WallMs {
        WallMs(self.wall_ms.load(Ordering::SeqCst))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simulated_clock_moves_only_when_advanced() {
        let clock = SimClock::new(WallMs(1_000));
        clock.advance(Duration::from_millis(5));
        clock.set_wall(WallMs(7));

        assert_eq!(clock.now(), Moment::from_nanos(5_000_000));
        assert_eq!(clock.wall(), WallMs(7));
    }

    #[test]
    fn the_monotonic_clock_never_goes_back() {
        let clock = OsClock::new();
        let first = clock.now();
        let second = clock.now();

        assert!(first <= second);
        assert_eq!(first.since(second.after(Duration::from_secs(1))), Duration::ZERO);
    }
}
