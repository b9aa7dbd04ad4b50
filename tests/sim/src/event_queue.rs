//! An event queue in virtual time. Events due at the same time run in scheduling order.
//!
//! This module must not know what the entries mean.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

/// Scheduled events, earliest first.
#[derive(Debug)]
pub struct EventQueue<T> {
    heap: BinaryHeap<Reverse<Entry<T>>>,
    next_sequence: u64,
}

#[derive(Debug)]
struct Entry<T> {
    at: Duration,
    sequence: u64,
    event: T,
}

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self {
            heap: BinaryHeap::new(),
            next_sequence: 0,
        }
    }
}

impl<T> EventQueue<T> {
    /// Schedules an event at a simulation time.
    pub fn schedule(&mut self, at: Duration, event: T) {
        self.heap.push(Reverse(Entry {
            at,
            sequence: self.next_sequence,
            event,
        }));
        self.next_sequence += 1;
    }

    /// Returns the time of the next event.
    #[must_use]
    pub fn next_at(&self) -> Option<Duration> {
        self.heap.peek().map(|Reverse(entry)| entry.at)
    }

    /// Removes and returns the next event due by `now`, with its time.
    pub fn pop_due(&mut self, now: Duration) -> Option<(Duration, T)> {
        if self.next_at()? > now {
            return None;
        }
        self.heap.pop().map(|Reverse(entry)| (entry.at, entry.event))
    }
}

impl<T> PartialEq for Entry<T> {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.sequence) == (other.at, other.sequence)
    }
}

impl<T> Eq for Entry<T> {}

impl<T> PartialOrd for Entry<T> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Entry<T> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.sequence).cmp(&(other.at, other.sequence))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simultaneous_events_run_in_scheduling_order() {
        let mut queue = EventQueue::default();
        let at = Duration::from_millis;
        queue.schedule(at(2), "c");
        queue.schedule(at(1), "a");
        queue.schedule(at(1), "b");

        let due: Vec<_> = std::iter::from_fn(|| queue.pop_due(at(1)))
            .map(|(_, event)| event)
            .collect();
        assert_eq!(due, ["a", "b"]);
        assert_eq!(queue.next_at(), Some(at(2)));
    }
}
