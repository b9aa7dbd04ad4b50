//! State shared by all threads of a load.

use std::sync::atomic::{AtomicBool, Ordering};

use cli_io::error::CliError;
use parking_lot::Mutex;

use super::args::LoadShapeArgs;
use super::clock::BenchClock;

/// The clock, measurement window and stop flags of a load.
#[derive(Debug)]
pub struct RunState {
    pub clock: BenchClock,
    /// The due time of the first record.
    pub started: u64,
    /// The start (inclusive) and end (exclusive) of the measurement window.
    pub window: (u64, u64),
    should_stop: AtomicBool,
    writes_done: AtomicBool,
    failed: Mutex<Option<String>>,
}

impl RunState {
    /// Creates the state of a load that starts now.
    pub fn new(shape: &LoadShapeArgs) -> Self {
        let clock = BenchClock::new();
        // Leave time for all connections to open.
        let started = clock.now() + 100_000_000;
        let from = started + shape.warm_up * 1_000_000_000;
        Self {
            clock,
            started,
            window: (from, from + shape.seconds * 1_000_000_000),
            should_stop: AtomicBool::new(false),
            writes_done: AtomicBool::new(false),
            failed: Mutex::new(None),
        }
    }

    /// Returns true if `at` is within the measurement window.
    pub const fn in_window(&self, at: u64) -> bool {
        self.window.0 <= at && at < self.window.1
    }

    /// Returns true if the writers must stop.
    pub fn should_stop(&self) -> bool {
        self.should_stop.load(Ordering::Relaxed)
    }

    /// Returns true if all sent records are acknowledged.
    pub fn all_written(&self) -> bool {
        self.writes_done.load(Ordering::Relaxed)
    }

    /// Tells the writers to stop.
    pub fn stop_writing(&self) {
        self.should_stop.store(true, Ordering::Relaxed);
    }

    /// Records that all sent records are acknowledged.
    pub fn mark_writes_done(&self) {
        self.writes_done.store(true, Ordering::Relaxed);
    }

    /// Aborts the load with an error.
    pub fn fail(&self, reason: String) {
        self.failed.lock().get_or_insert(reason);
        self.stop_writing();
        self.mark_writes_done();
    }

    /// Returns the outcome of the load.
    ///
    /// # Errors
    /// Returns the first failure.
    pub fn outcome(&self) -> Result<(), CliError> {
        self.failed
            .lock()
            .take()
            .map_or(Ok(()), |reason| Err(CliError::Failed(reason)))
    }
}
