//! Fetches that wait at a partition for something to happen. Waking is an event, never a poll (F-14).
//!
//! Must not: know what a fetch waits for. Whoever is woken looks again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use broker_core::fetch::{FetchIsolation, WakeReason, should_wake};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The waiting fetches of one partition.
#[derive(Debug, Default)]
pub struct DelayedFetches {
    waiting: Mutex<Vec<(FetchIsolation, Arc<Notify>)>>,
    /// How often those were woken, or would have been, who wait for each of [`BOUNDS`].
    wakes: [AtomicU32; BOUNDS.len()],
}

const BOUNDS: [FetchIsolation; 3] = [
    FetchIsolation::LogEnd,
    FetchIsolation::HighWatermark,
    FetchIsolation::LastStable,
];

/// What had happened at a partition when somebody began to look at it.
#[derive(Clone, Copy, Debug)]
pub struct WakeCounts([u32; BOUNDS.len()]);

impl DelayedFetches {
    /// To be asked before anything is read.
    pub fn wake_counts(&self) -> WakeCounts {
        WakeCounts(self.wakes.each_ref().map(|wakes| wakes.load(Ordering::SeqCst)))
    }

    /// Registers a fetch that waits for this bound, until it is withdrawn. It is woken at once if it has missed something.
    pub fn register(&self, bound: FetchIsolation, fetch: &Arc<Notify>, before: WakeCounts) {
        self.waiting.lock().push((bound, Arc::clone(fetch)));
        let mut each = BOUNDS
            .into_iter()
            .zip(before.0.into_iter().zip(self.wake_counts().0));
        if each.any(|(of, (before, now))| of == bound && before != now) {
            fetch.notify_one();
        }
    }

    /// Takes a fetch out.
    pub fn unregister(&self, fetch: &Arc<Notify>) {
        self.waiting
            .lock()
            .retain(|(_, waiting)| !Arc::ptr_eq(waiting, fetch));
    }

    /// Something happened here.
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
            // A permit is stored when nobody waits at this moment, so that no event is lost.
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
