//! Notices producers that cannot send more until they get their acknowledgements.
//!
//! They fill each WAL object with the same bytes however long the writer waits. An earlier object therefore raises their
//! throughput, and costs no more requests per byte.

use std::time::Duration;

use ids::Moment;

/// The most requests that an idempotent producer, or a Java producer by default, has in flight on a connection.
pub const REQUESTS_IN_FLIGHT: u32 = 5;
/// Half of the default `batch.size`. A producer with smaller batches has no records that wait behind them.
pub const FULL_BATCH_BYTES_MIN: u32 = 8 << 10;
/// A producer with a backlog refills its window within this time after the acknowledgements.
const REFILL_TIME: Duration = Duration::from_millis(20);

/// The appends that have followed the last confirmation at once.
#[derive(Debug, Default)]
pub(super) struct StallDetector {
    /// `None` once the next object is written.
    confirmed_at: Option<Moment>,
    refill: Appends,
    /// The appends since the last poll.
    recent: Appends,
}

#[derive(Debug, Default)]
struct Appends {
    full_batches: u32,
    bytes: u64,
}

impl StallDetector {
    pub(super) fn on_confirmed(&mut self, now: Moment) {
        self.confirmed_at = Some(now);
        self.refill = Appends::default();
    }

    pub(super) fn on_appended(&mut self, size_bytes: u32) {
        if size_bytes >= FULL_BATCH_BYTES_MIN {
            self.recent.full_batches += 1;
            self.recent.bytes += u64::from(size_bytes);
        }
    }

    pub(super) fn on_polled(&mut self, now: Moment) {
        let recent = std::mem::take(&mut self.recent);
        if self.confirmed_at.is_some_and(|at| now.since(at) <= REFILL_TIME) {
            self.refill.full_batches += recent.full_batches;
            self.refill.bytes += recent.bytes;
        }
    }

    pub(super) fn on_written(&mut self) {
        self.confirmed_at = None;
    }

    /// Returns the end of the refill, if it is nearly all of the waiting bytes.
    /// A steady load has sent more before the confirmation, or sends more before the urgent interval ends.
    pub(super) fn refill_ends_at(&self, waiting_bytes: u64) -> Option<Moment> {
        let other_bytes = waiting_bytes.saturating_sub(self.refill.bytes);
        if self.refill.bytes <= 8 * other_bytes {
            return None;
        }
        self.confirmed_at.map(|at| at.after(REFILL_TIME))
    }

    /// Returns true if the refill has used up a producer's window.
    pub(super) fn is_window_full(&self) -> bool {
        self.refill.full_batches >= REQUESTS_IN_FLIGHT
    }
}
