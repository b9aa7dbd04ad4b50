//! When something is to happen if nothing else does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::Moment;

/// All timers of a shard, one for each purpose at most.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "CoordinatorTimer")]
pub(crate) struct Timers<Timer> {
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
    /// Sets a timer, or sets it anew.
    pub fn set(&mut self, timer: Timer, at: Moment) {
        if let Some(before) = self.by_timer.insert(timer.clone(), at) {
            self.by_deadline.remove(&(before, timer.clone()));
        }
        self.by_deadline.insert((at, timer));
    }

    /// It is needed no longer.
    pub fn cancel(&mut self, timer: &Timer) {
        if let Some(at) = self.by_timer.remove(timer) {
            self.by_deadline.remove(&(at, timer.clone()));
        }
    }

    /// Takes out the next one that is due.
    pub fn pop_due(&mut self, now: Moment) -> Option<Timer> {
        let (at, timer) = self.by_deadline.first()?;
        if now < *at {
            return None;
        }
        let timer = timer.clone();
        self.cancel(&timer);
        Some(timer)
    }

    /// When the next one is due.
    pub fn next_deadline(&self) -> Option<Moment> {
        self.by_deadline.first().map(|(at, _)| *at)
    }

    /// Everything happens so much later.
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
