//! When something that goes on is told to the operator again.
//!
//! Must not: log, or know what goes on.

use std::time::Duration;

use ids::Moment;

/// The clock of one thing that goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reminder {
    /// When it is to be told.
    due: Moment,
    /// How long it is not told after that.
    pause: Duration,
    pause_max: Duration,
    was_told: bool,
}

impl Reminder {
    /// For something that is to be told at `due`, and again after `pause`; each later pause is twice as long as the one
    /// before, up to `pause_max`.
    pub fn new(due: Moment, pause: Duration, pause_max: Duration) -> Reminder {
        Reminder {
            due,
            pause,
            pause_max,
            was_told: false,
        }
    }

    /// Whether it is to be told the next time that it happens.
    pub fn is_due(&self, now: Moment) -> bool {
        self.due <= now
    }

    /// It goes on. Returns whether that is to be told now, and counts it as told then.
    pub fn goes_on(&mut self, now: Moment) -> bool {
        let is_due = self.is_due(now);
        if is_due {
            self.due = now.after(self.pause);
            self.pause = (self.pause * 2).min(self.pause_max);
            self.was_told = true;
        }
        is_due
    }

    /// Whether it was told at all.
    pub fn was_told(&self) -> bool {
        self.was_told
    }
}
