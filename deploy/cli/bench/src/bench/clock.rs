//! The load generator's clock: nanoseconds since its creation, consistent across threads.

use std::time::Duration;

use host::{Clock as _, OsClock};
use ids::Moment;

/// A clock that threads share.
#[derive(Debug, Clone, Copy)]
pub struct BenchClock(OsClock);

impl BenchClock {
    /// Creates a clock that starts at zero.
    pub fn new() -> Self {
        Self(OsClock::new())
    }

    /// Returns the nanoseconds since the clock was created.
    pub fn now(&self) -> u64 {
        self.0.now().as_nanos()
    }

    /// Returns the milliseconds since 1970, for record timestamps.
    pub fn wall_ms(&self) -> i64 {
        self.0.wall().0
    }

    /// Sleeps until `at`, or returns immediately if that time has passed.
    pub fn sleep_until(&self, at: u64) {
        let left = Moment::from_nanos(at).since(Moment::from_nanos(self.now()));
        if left > Duration::ZERO {
            std::thread::sleep(left);
        }
    }
}
