//! Measures jumps of the wall clock against the monotonic clock. The next change records the jump, because a reader of
//! the history cannot tell a jump forwards from a time without changes.

use crate::time::Now;

/// The two clocks are not read at the same instant, so a smaller difference may be a pause of the process.
const JUMP_MIN_MS: u64 = 2_000;

/// The difference between the two clocks at the last change.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ClockBaseline(i64);

impl ClockBaseline {
    /// Returns the difference between the two clocks now.
    pub fn at(now: Now) -> Self {
        let monotonic_ms = i64::try_from(now.at.since_start().as_millis()).unwrap_or(i64::MAX);
        Self(now.wall_time_ms.saturating_sub(monotonic_ms))
    }

    /// Returns the net jump of the wall clock since the baseline, or 0.
    pub fn jump_ms(self, now: Now) -> i64 {
        let jump = Self::at(now).0.saturating_sub(self.0);
        if jump.unsigned_abs() < JUMP_MIN_MS {
            0
        } else {
            jump
        }
    }
}
