//! The timers of a coordinator shard.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::Moment;

/// The timers of a shard, with at most one deadline per key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "CoordinatorTimer")]
pub struct Timers<Timer> {
    by_deadline: BTreeSet<(Moment, Timer)>,
    by_timer: BTreeMap<Timer, Moment>,
}

impl<Timer> Default for Timers<Timer> {
    fn default() -> Self {
        Self {
            by_deadline: BTreeSet::new(),
            by_timer: BTreeMap::new(),
        }
    }
}

impl<Timer: Clone + Ord> Timers<Timer> {
    /// Sets or resets a timer.
    pub fn set(&mut self, timer: Timer, at: Moment) {
        if let Some(before) = self.by_timer.insert(timer.clone(), at) {
            self.by_deadline.remove(&(before, timer.clone()));
        }
        self.by_deadline.insert((at, timer));
    }

    /// Cancels a timer.
    pub fn cancel(&mut self, timer: &Timer) {
        if let Some(at) = self.by_timer.remove(timer) {
            self.by_deadline.remove(&(at, timer.clone()));
        }
    }

    /// Removes and returns the next timer that is due.
    pub fn pop_due(&mut self, now: Moment) -> Option<Timer> {
        let (at, timer) = self.by_deadline.first()?;
        if now < *at {
            return None;
        }
        let timer = timer.clone();
        self.cancel(&timer);
        Some(timer)
    }

    /// Returns the deadline of a timer, if it is set.
    pub fn deadline(&self, timer: &Timer) -> Option<Moment> {
        self.by_timer.get(timer).copied()
    }

    /// Returns the earliest deadline.
    pub fn next_deadline(&self) -> Option<Moment> {
        self.by_deadline.first().map(|(at, _)| *at)
    }

    /// Postpones all timers by the same duration.
    pub fn postpone(&mut self, by: Duration) {
        for at in self.by_timer.values_mut() {
            *at = at.after(by);
        }
        self.by_deadline = self
            .by_timer
            .iter()
            .map(|(timer, at)| (*at, timer.clone()))
            .collect();
    }
}
