//! Connections rejected at listeners: counted by reason, and logged at once and then at growing intervals, so that a
//! retrying client cannot fill the disk.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use parking_lot::Mutex;
use tracing::warn;

use crate::log_limiter::{KeyedLogLimiter, LogInterval};
use crate::metrics::Metrics;
use crate::scrape_time::Collected;

const INTERVAL: LogInterval = LogInterval {
    first: Duration::from_mins(1),
    max: Duration::from_hours(1),
};

/// The counters and the rate-limited log of this process's rejected connections.
pub struct RejectedConnections {
    clock: Arc<dyn Clock>,
    state: Arc<Mutex<RejectionState>>,
}

struct RejectionState {
    /// By listener and reason.
    counts: BTreeMap<(String, &'static str), u64>,
    /// Keyed by listener, address and message, so that a different error from the same client is logged immediately.
    causes: KeyedLogLimiter<(String, IpAddr, String)>,
}

impl Default for RejectionState {
    fn default() -> Self {
        Self {
            counts: BTreeMap::new(),
            causes: KeyedLogLimiter::new(INTERVAL),
        }
    }
}

impl RejectedConnections {
    /// Creates an empty log, and registers `millrace_connections_refused_total`.
    #[must_use]
    pub fn new(metrics: &Metrics, clock: Arc<dyn Clock>) -> RejectedConnections {
        let state: Arc<Mutex<RejectionState>> = Arc::default();
        let shared = Arc::clone(&state);
        metrics.register_collector(move |collected| shared.lock().collect(collected));
        RejectedConnections { clock, state }
    }

    /// Counts a rejection, and logs it unless it is rate-limited. `reason` is the metric label; `why` is the readable
    /// explanation with the fix.
    pub fn record(&self, listener: &str, from: IpAddr, reason: &'static str, why: &dyn Display) {
        let why = why.to_string();
        let now = self.clock.now();
        let mut state = self.state.lock();
        state.count(listener, reason);
        if let Some(times) = state.record(listener, from, &why, now) {
            warn!(listener, %from, why, times, "connection rejected");
        }
    }
}

impl RejectionState {
    fn count(&mut self, listener: &str, reason: &'static str) {
        *self.counts.entry((listener.to_owned(), reason)).or_default() += 1;
    }

    /// Returns the number of rejections since the last line, if a line is due.
    fn record(&mut self, listener: &str, from: IpAddr, why: &str, now: Moment) -> Option<u64> {
        self.causes
            .record((listener.to_owned(), from, why.to_owned()), now)
    }

    fn collect(&self, collected: &mut Collected) {
        for ((listener, reason), count) in &self.counts {
            collected.counter_with_labels(
                "millrace_connections_refused_total",
                "Connections rejected before any request was processed, by listener and reason.",
                &[("listener", listener), ("reason", reason)],
                *count,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_limiter::KEYS_MAX;

    fn at(seconds: u64) -> Moment {
        Moment::default().after(Duration::from_secs(seconds))
    }

    #[test]
    fn repeated_rejection_is_logged_at_growing_intervals() {
        let (mut state, from) = (RejectionState::default(), IpAddr::from([10, 0, 0, 7]));
        let told: Vec<(u64, u64)> = (0..1_000)
            .filter_map(|second| {
                Some((
                    second,
                    state.record("CONTROLLER", from, "is no node", at(second))?,
                ))
            })
            .collect();
        assert_eq!(told, [(0, 1), (60, 60), (180, 120), (420, 240), (900, 480)]);
        assert_eq!(
            state.record("CONTROLLER", from, "showed nothing", at(901)),
            Some(1)
        );
    }

    #[test]
    fn many_addresses_use_bounded_memory() {
        let mut state = RejectionState::default();
        let from = |last: u8| IpAddr::from([10, 0, 0, last]);
        let told = (0..200).filter_map(|last| state.record("CONTROLLER", from(last), "is no node", at(1)));
        assert_eq!(told.count(), KEYS_MAX);
        assert_eq!(state.causes.keys().count(), KEYS_MAX);
        assert_eq!(
            state.record("CONTROLLER", from(201), "is no node", at(61)),
            Some(1)
        );
        assert_eq!(state.causes.keys().count(), 1);
    }
}
