//! When the threads of the cleaner work and when they wait: `log.cleaner.threads` and `log.cleaner.io.max.bytes.per.second`.
//!
//! Must not: let anybody sleep through other settings, or through the end.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use metadata::config::CleanerSettings;
use parking_lot::{Condvar, Mutex};
use partition_log::CancelToken;

/// How soon a thread that is held back notices that its cleaning was called off; and how much of the time in which it moved
/// nothing is to its credit.
const LOOKED_AFTER: Duration = Duration::from_millis(100);

pub(super) struct Pace {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    /// Nothing once the broker stops.
    settings: Option<CleanerSettings>,
    /// What was moved and is not paid for by time yet, as of `at`; below zero it is credit.
    owed_bytes: f64,
    at: Moment,
}

impl Pace {
    pub(super) fn new(settings: CleanerSettings, clock: Arc<dyn Clock>) -> Pace {
        Pace {
            state: Mutex::new(State {
                settings: Some(settings),
                owed_bytes: 0.0,
                at: clock.now(),
            }),
            clock,
            changed: Condvar::new(),
        }
    }

    pub(super) fn configure(&self, settings: CleanerSettings) {
        self.state.lock().settings = Some(settings);
        self.changed.notify_all();
    }

    pub(super) fn stop(&self) {
        self.state.lock().settings = None;
        self.changed.notify_all();
    }

    /// Waits until there are to be more than `index` threads; nothing if the broker stops.
    pub(super) fn when_wanted(&self, index: usize) -> Option<CleanerSettings> {
        let mut state = self.state.lock();
        while state.settings?.threads <= index {
            self.changed.wait(&mut state);
        }
        state.settings
    }

    /// Waits so long, or until something changes.
    pub(super) fn pause(&self, time: Duration) {
        let mut state = self.state.lock();
        if state.settings.is_some() {
            self.changed.wait_for(&mut state, time);
        }
    }

    /// Thread `index` has read or written so much. Comes back when it may go on, or must not.
    pub(super) fn moved(&self, index: usize, size_bytes: u64, cleaning: &CancelToken) -> ControlFlow<()> {
        // Whoever became ready meanwhile would wait for the end of this thread's turn.
        std::thread::yield_now();
        let mut state = self.state.lock();
        let mut unpaid = size_bytes as f64;
        loop {
            let settings = state.settings.filter(|settings| index < settings.threads);
            let Some(settings) = settings.filter(|_| !cleaning.is_cancelled()) else {
                return ControlFlow::Break(());
            };
            let now = self.clock.now();
            let passed = now.since(std::mem::replace(&mut state.at, now));
            let Some(rate) = settings.bytes_per_second.map(|rate| rate as f64) else {
                state.owed_bytes = 0.0;
                return ControlFlow::Continue(());
            };
            let left = state.owed_bytes - passed.as_secs_f64() * rate;
            state.owed_bytes = left.max(-LOOKED_AFTER.as_secs_f64() * rate) + std::mem::take(&mut unpaid);
            if state.owed_bytes <= 0.0 {
                return ControlFlow::Continue(());
            }
            let wait = Duration::from_secs_f64((state.owed_bytes / rate).min(LOOKED_AFTER.as_secs_f64()));
            self.changed.wait_for(&mut state, wait);
        }
    }
}
