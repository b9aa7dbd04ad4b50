//! Reports the progress of log recovery after an unclean shutdown: count, rate and time remaining.
//!
//! This module must not recover anything itself.

use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering};

use host::WallMs;
use tracing::info;

/// The interval between progress messages.
const LOG_INTERVAL_MS: i64 = 2_000;

/// The progress of log recovery at startup.
#[derive(Debug)]
pub struct RecoveryProgress {
    total: usize,
    done: AtomicUsize,
    bytes: AtomicU64,
    started_ms: AtomicI64,
    logged_ms: AtomicI64,
}

impl RecoveryProgress {
    /// Creates the progress for `total` logs.
    pub fn new(total: usize) -> RecoveryProgress {
        RecoveryProgress {
            total,
            done: AtomicUsize::new(0),
            bytes: AtomicU64::new(0),
            started_ms: AtomicI64::new(0),
            logged_ms: AtomicI64::new(0),
        }
    }

    /// Returns the number of logs not yet recovered.
    pub fn remaining(&self) -> usize {
        self.total.saturating_sub(self.done.load(Ordering::Relaxed))
    }

    /// Returns the total number of logs to recover.
    pub fn total(&self) -> usize {
        self.total
    }

    /// Records the start of recovery. Only the first call has an effect.
    pub fn start(&self, now: WallMs) {
        let unset = self
            .started_ms
            .compare_exchange(0, now.0, Ordering::Relaxed, Ordering::Relaxed);
        if unset.is_ok() {
            self.logged_ms.store(now.0, Ordering::Relaxed);
            info!(logs = self.total, "recovering logs after an unclean shutdown");
        }
    }

    /// Records one recovered log, of which `bytes` were scanned.
    pub fn record_recovered(&self, bytes: u64, now: WallMs) {
        let done = self.done.fetch_add(1, Ordering::Relaxed) + 1;
        let bytes = self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let logged = self.logged_ms.load(Ordering::Relaxed);
        let is_due = now.0 - logged >= LOG_INTERVAL_MS || done == self.total;
        // Only one of the threads that find a message due logs it.
        let claimed = self
            .logged_ms
            .compare_exchange(logged, now.0, Ordering::Relaxed, Ordering::Relaxed);
        if !is_due || claimed.is_err() {
            return;
        }
        let took_ms = (now.0 - self.started_ms.load(Ordering::Relaxed)).max(1);
        let left_ms = self.time_left_ms(done, took_ms);
        let mib_per_s = (bytes.saturating_mul(1_000) / took_ms.unsigned_abs()) >> 20;
        let of = self.total;
        let mib = bytes >> 20;
        info!(
            recovered = done,
            of, mib, mib_per_s, took_ms, left_ms, "recovering logs"
        );
    }

    /// Estimates the remaining time from the average so far.
    fn time_left_ms(&self, done: usize, took_ms: i64) -> i64 {
        let count = |logs: usize| i64::try_from(logs).unwrap_or(i64::MAX);
        took_ms.saturating_mul(count(self.total.saturating_sub(done))) / count(done.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_left_is_extrapolated_from_recovered_logs() {
        let progress = RecoveryProgress::new(10);
        progress.start(WallMs(1_000));
        for now_ms in [1_100, 1_200, 1_300] {
            progress.record_recovered(1 << 20, WallMs(now_ms));
        }
        assert_eq!((progress.remaining(), progress.total()), (7, 10));
        assert_eq!(progress.time_left_ms(3, 300), 700);
    }
}
