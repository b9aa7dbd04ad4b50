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
const THROTTLE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Throttler {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    /// Nothing once the broker stops.
    settings: Option<CleanerSettings>,
    /// What was moved and is not paid for by time yet, as of `at`; below zero it is credit.
    debt_bytes: f64,
    updated_at: Moment,
}

impl Throttler {
    pub(super) fn new(settings: CleanerSettings, clock: Arc<dyn Clock>) -> Throttler {
        Throttler {
            state: Mutex::new(State {
                settings: Some(settings),
                debt_bytes: 0.0,
                updated_at: clock.now(),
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
    pub(super) fn wait_until_enabled(&self, index: usize) -> Option<CleanerSettings> {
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
    pub(super) fn maybe_throttle(
        &self,
        index: usize,
        size_bytes: u64,
        cleaning: &CancelToken,
    ) -> ControlFlow<()> {
        // Whoever became ready meanwhile would wait for the end of this thread's turn.
        std::thread::yield_now();
        let mut state = self.state.lock();
        let mut uncharged = size_bytes as f64;
        loop {
            let settings = state.settings.filter(|settings| index < settings.threads);
            let Some(settings) = settings.filter(|_| !cleaning.is_cancelled()) else {
                return ControlFlow::Break(());
            };
            let now = self.clock.now();
            let elapsed = now.since(std::mem::replace(&mut state.updated_at, now));
            let Some(rate) = settings.bytes_per_second.map(|rate| rate as f64) else {
                state.debt_bytes = 0.0;
                return ControlFlow::Continue(());
            };
            let remaining = state.debt_bytes - elapsed.as_secs_f64() * rate;
            state.debt_bytes =
                remaining.max(-THROTTLE_CHECK_INTERVAL.as_secs_f64() * rate) + std::mem::take(&mut uncharged);
            if state.debt_bytes <= 0.0 {
                return ControlFlow::Continue(());
            }
            let wait =
                Duration::from_secs_f64((state.debt_bytes / rate).min(THROTTLE_CHECK_INTERVAL.as_secs_f64()));
            self.changed.wait_for(&mut state, wait);
        }
    }
}
