//! Limits how many failed requests wait out their backoff at once, and with that the rate of retries. They wait here and
//! not in their pool, so that objects which fail again and again do not hold up the others.

use std::time::Duration;

use host::Clock;
use ids::Moment;
use parking_lot::Mutex;

/// The backoffs of one kind of request.
#[derive(Default)]
pub(super) struct BackoffQueue {
    /// Keeps the waiting requests in order.
    queue: tokio::sync::Mutex<()>,
    /// The times at which the running backoffs end.
    ends: Mutex<Vec<Moment>>,
}

impl BackoffQueue {
    /// Waits until fewer than `places` backoffs run, and then for `duration`, which is told whether that took any time.
    pub async fn sleep(&self, places: usize, clock: &dyn Clock, duration: impl FnOnce(bool) -> Duration) {
        let arrived_at = clock.now();
        let first_in_line = self.queue.lock().await;
        if let Some(free_at) = self.next_free_place(places, clock.now()) {
            task::sleep(free_at.since(clock.now())).await;
        }
        let duration = duration(clock.now().since(arrived_at) >= Duration::from_millis(1));
        self.ends.lock().push(clock.now().after(duration));
        drop(first_in_line);
        task::sleep(duration).await;
    }

    /// Returns true if no backoff is running.
    pub fn is_empty(&self, now: Moment) -> bool {
        self.ends.lock().iter().all(|end| *end <= now)
    }

    /// Returns `None` if a place is free now.
    fn next_free_place(&self, places: usize, now: Moment) -> Option<Moment> {
        let mut ends = self.ends.lock();
        ends.retain(|end| now < *end);
        if ends.len() < places {
            return None;
        }
        ends.iter().copied().min()
    }
}
