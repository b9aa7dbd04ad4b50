//! What all threads of a load look at: the time, and whether there is enough.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::args::LoadShapeArgs;
use super::clock::BenchClock;
use crate::error::CliError;

/// What all threads of a load look at.
#[derive(Debug)]
pub struct RunState {
    /// The clock of all times here.
    pub clock: BenchClock,
    /// When records are due from.
    pub started: u64,
    /// When it counts, from and up to.
    pub window: (u64, u64),
    should_stop: AtomicBool,
    writes_done: AtomicBool,
    failed: Mutex<Option<String>>,
}

impl RunState {
    /// Of a load that begins now and looks so.
    pub fn new(shape: &LoadShapeArgs) -> Self {
        let clock = BenchClock::new();
        // All connections stand by then.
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

    /// Whether what is due or done at this time counts.
    pub const fn in_window(&self, at: u64) -> bool {
        self.window.0 <= at && at < self.window.1
    }

    /// Whether nothing more is to be sent.
    pub fn should_stop(&self) -> bool {
        self.should_stop.load(Ordering::Relaxed)
    }

    /// Whether everything that was sent is acknowledged.
    pub fn all_written(&self) -> bool {
        self.writes_done.load(Ordering::Relaxed)
    }

    /// Nothing more is to be sent.
    pub fn stop_writing(&self) {
        self.should_stop.store(true, Ordering::Relaxed);
    }

    /// Everything that was sent is acknowledged.
    pub fn mark_writes_done(&self) {
        self.writes_done.store(true, Ordering::Relaxed);
    }

    /// Ends the load, which then came to nothing.
    pub fn fail(&self, reason: String) {
        self.failed.lock().get_or_insert(reason);
        self.stop_writing();
        self.mark_writes_done();
    }

    /// Whether it came to something.
    ///
    /// # Errors
    /// With the first thing that went wrong.
    pub fn outcome(&self) -> Result<(), CliError> {
        self.failed
            .lock()
            .take()
            .map_or(Ok(()), |reason| Err(CliError::Failed(reason)))
    }
}
