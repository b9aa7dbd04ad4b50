//! Notices a producer that is slow on a diskless topic because of its own settings.
//!
//! Each request waits for the write-ahead log, so a producer with few and small batches in flight sends little per second.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ids::{Moment, TopicId};
use parking_lot::Mutex;
use remote_log::{FULL_BATCH_BYTES_MIN, REQUESTS_IN_FLIGHT};

/// Batches of this size are full, and a larger `batch.size` would help.
const SMALL_BATCH_BYTES: Range<usize> = FULL_BATCH_BYTES_MIN as usize..128 << 10;
/// A producer is reported once it has been at its limit for this long, and until it has been below for as long.
const REPORTED_AFTER: Duration = Duration::from_secs(3);

/// A producer that keeps reaching its limit of requests in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitedProducer {
    pub topic: TopicId,
    pub batch_bytes: usize,
    since: Moment,
    last_at: Moment,
}

/// The Produce requests of one connection that wait for the write-ahead log.
#[derive(Debug, Default)]
pub struct ProduceWindow(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    in_flight: u32,
    limited: Option<LimitedProducer>,
}

/// A request in flight.
#[derive(Debug)]
pub struct WindowPlace(Arc<ProduceWindow>);

impl ProduceWindow {
    /// Counts a request, whose largest batch has this topic and size, until the result is dropped.
    pub fn enter(self: &Arc<Self>, topic: TopicId, batch_bytes: usize, now: Moment) -> WindowPlace {
        let mut state = self.0.lock();
        state.in_flight += 1;
        if state.in_flight > REQUESTS_IN_FLIGHT {
            state.limited = None;
        } else if state.in_flight == REQUESTS_IN_FLIGHT && SMALL_BATCH_BYTES.contains(&batch_bytes) {
            let recent = state
                .limited
                .filter(|limited| now.since(limited.last_at) < REPORTED_AFTER);
            state.limited = Some(LimitedProducer {
                topic,
                batch_bytes,
                since: recent.map_or(now, |limited| limited.since),
                last_at: now,
            });
        }
        WindowPlace(Arc::clone(self))
    }

    /// Returns the producer's details if it has been at its limit for some seconds.
    pub fn limited(&self, now: Moment) -> Option<LimitedProducer> {
        self.0.lock().limited.filter(|limited| {
            limited.last_at.since(limited.since) >= REPORTED_AFTER
                && now.since(limited.last_at) < REPORTED_AFTER
        })
    }
}

impl Drop for WindowPlace {
    fn drop(&mut self) {
        self.0.0.lock().in_flight -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends a burst of requests four times a second for five seconds, and returns true if the producer is reported.
    fn is_reported(in_flight: usize, batch_bytes: usize, after_seconds: u64) -> bool {
        let window = Arc::new(ProduceWindow::default());
        let at = |millis| Moment::from_start(Duration::from_millis(millis));
        for round in 0..=20 {
            let enter = |_| window.enter(TopicId(ids::Uuid(1)), batch_bytes, at(250 * round));
            drop((0..in_flight).map(enter).collect::<Vec<_>>());
        }
        window.limited(at(5_000 + 1_000 * after_seconds)).is_some()
    }

    #[test]
    fn only_a_producer_with_five_small_full_batches_in_flight_is_reported() {
        assert!(is_reported(5, 16_000, 0));
        assert!(!is_reported(5, 16_000, 3));
        assert!(!is_reported(4, 16_000, 0));
        assert!(!is_reported(6, 16_000, 0));
        assert!(!is_reported(5, 500, 0));
        assert!(!is_reported(5, 500_000, 0));
    }
}
