//! Fetches waiting on a partition. They are woken by events, never by polling (F-14).
//!
//! This module must not know what a fetch waits for. A woken fetch reads again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use broker_core::fetch::{FetchIsolation, WakeReason, should_wake};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The waiting fetches of one partition.
#[derive(Debug, Default)]
pub struct DelayedFetches {
    waiting: Mutex<Vec<(FetchIsolation, Arc<Notify>)>>,
    /// The number of wake events for each of [`BOUNDS`], whether or not a fetch was waiting.
    wakes: [AtomicU32; BOUNDS.len()],
}

const BOUNDS: [FetchIsolation; 3] = [
    FetchIsolation::LogEnd,
    FetchIsolation::HighWatermark,
    FetchIsolation::LastStable,
];

/// A partition's wake counts at the start of a read.
#[derive(Clone, Copy, Debug)]
pub struct WakeCounts([u32; BOUNDS.len()]);

impl DelayedFetches {
    /// Returns the wake counts. Call it before reading.
    pub fn wake_counts(&self) -> WakeCounts {
        WakeCounts(self.wakes.each_ref().map(|wakes| wakes.load(Ordering::SeqCst)))
    }

    /// Registers a fetch for this bound until it is unregistered. Wakes it immediately if an event happened since
    /// `before`.
    pub fn register(&self, bound: FetchIsolation, fetch: &Arc<Notify>, before: WakeCounts) {
        self.waiting.lock().push((bound, Arc::clone(fetch)));
        let mut each = BOUNDS
            .into_iter()
            .zip(before.0.into_iter().zip(self.wake_counts().0));
        if each.any(|(of, (before, now))| of == bound && before != now) {
            fetch.notify_one();
        }
    }

    /// Removes a fetch.
    pub fn unregister(&self, fetch: &Arc<Notify>) {
        self.waiting
            .lock()
            .retain(|(_, waiting)| !Arc::ptr_eq(waiting, fetch));
    }

    /// Wakes the fetches that this event concerns.
    pub fn wake(&self, wake: WakeReason) {
        for (_, wakes) in BOUNDS
            .into_iter()
            .zip(&self.wakes)
            .filter(|(bound, _)| should_wake(wake, *bound))
        {
            wakes.fetch_add(1, Ordering::SeqCst);
        }
        let waiting = self.waiting.lock();
        for (_, fetch) in waiting.iter().filter(|(bound, _)| should_wake(wake, *bound)) {
            // This stores a permit if the fetch is not waiting yet, so no event is lost.
            fetch.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn wake_between_read_and_register_reaches_only_the_matching_isolation() {
        let waiters = DelayedFetches::default();
        let looked = waiters.wake_counts();
        waiters.wake(WakeReason::HighWatermarkMoved);
        let is_woken = |bound, looked| {
            let fetch = Arc::new(Notify::new());
            waiters.register(bound, &fetch, looked);
            fetch.notified().now_or_never().is_some()
        };
        assert!(is_woken(FetchIsolation::HighWatermark, looked));
        assert!(!is_woken(FetchIsolation::LogEnd, looked));
        assert!(!is_woken(FetchIsolation::HighWatermark, waiters.wake_counts()));
    }
}
