//! Throttles the cleaner threads by `log.cleaner.threads` and `log.cleaner.io.max.bytes.per.second`.
//!
//! This module must not let a thread sleep through a settings change or shutdown.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use config::CleanerSettings;
use host::Clock;
use ids::Moment;
use local_log::CancelToken;
use parking_lot::{Condvar, Mutex};

/// The interval at which a throttled thread checks for cancellation. Also the maximum idle time that counts as credit.
const THROTTLE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Throttler {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    /// `None` once the broker is stopping.
    settings: Option<CleanerSettings>,
    /// Bytes transferred beyond the allowed rate as of `updated_at`. A negative value is credit.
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

    /// Waits until more than `index` threads are configured. Returns `None` if the broker stops.
    pub(super) fn wait_until_enabled(&self, index: usize) -> Option<CleanerSettings> {
        let mut state = self.state.lock();
        while index >= state.settings?.threads {
            self.changed.wait(&mut state);
        }
        state.settings
    }

    /// Waits for `time`, or until the settings change.
    pub(super) fn pause(&self, time: Duration) {
        let mut state = self.state.lock();
        if state.settings.is_some() {
            self.changed.wait_for(&mut state, time);
        }
    }

    /// Charges `size_bytes` of I/O to thread `index` and blocks until it may continue. Returns `Break` if it must stop.
    pub(super) fn maybe_throttle(
        &self,
        index: usize,
        size_bytes: u64,
        cancel_token: &CancelToken,
    ) -> ControlFlow<()> {
        // Yield, or threads that became runnable would wait for the end of this time slice.
        std::thread::yield_now();
        let mut state = self.state.lock();
        let mut uncharged = size_bytes as f64;
        loop {
            let settings = state.settings.filter(|settings| index < settings.threads);
            let Some(settings) = settings else {
                return ControlFlow::Break(());
            };
            if cancel_token.is_cancelled() {
                return ControlFlow::Break(());
            }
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
