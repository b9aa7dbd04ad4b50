//! Authorization denials: counted by operation and resource type, and logged at once and then once a minute, so that a
//! retrying client cannot fill the disk.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use host::Clock;
use ids::Moment;
use parking_lot::Mutex;
use tracing::warn;

use crate::log_limiter::{KeyedLogLimiter, LogInterval, LogLimiter};
use crate::metrics::Metrics;
use crate::scrape_time::Collected;

/// The maximum length of a logged resource name. Only topic names are limited to this length.
const MAX_NAME_CHARS: usize = 249;

/// The counters and the rate-limited log of this process's authorization denials.
pub struct DenialLog {
    clock: Arc<dyn Clock>,
    state: Arc<Mutex<DenialState>>,
}

/// One denial, with Kafka's names for the operation and the resource type.
#[derive(Clone, Copy, Debug)]
pub struct Denial<'a> {
    pub principal: &'a str,
    pub from: IpAddr,
    pub operation: &'static str,
    pub resource_type: &'static str,
    pub name: &'a str,
}

struct DenialState {
    /// By operation and type of resource.
    counts: BTreeMap<(&'static str, &'static str), u64>,
    causes: KeyedLogLimiter<DenialKey>,
    /// The limiter for denials beyond the key limit of `causes`.
    overflow: LogLimiter,
}

impl Default for DenialState {
    fn default() -> Self {
        Self {
            counts: BTreeMap::new(),
            causes: KeyedLogLimiter::default(),
            overflow: LogLimiter::new(Moment::START, LogInterval::MINUTE),
        }
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DenialKey {
    principal: String,
    from: IpAddr,
    operation: &'static str,
    resource_type: &'static str,
    name: String,
}

/// The line to log now, with the number of denials that it covers.
#[derive(Debug, PartialEq, Eq)]
enum LogAction {
    Single(u64),
    Overflow(u64),
    Skip,
}

impl DenialLog {
    /// Creates an empty log, and registers `millrace_requests_denied_total`.
    #[must_use]
    pub fn new(metrics: &Metrics, clock: Arc<dyn Clock>) -> DenialLog {
        let state: Arc<Mutex<DenialState>> = Arc::default();
        let shared = Arc::clone(&state);
        metrics.register_collector(move |collected| shared.lock().collect(collected));
        DenialLog { clock, state }
    }

    /// Counts a denial, and logs it unless it is rate-limited.
    pub fn record(&self, denial: Denial<'_>) {
        let action = self.state.lock().record(denial, self.clock.now());
        let Denial {
            principal,
            from,
            operation,
            resource_type,
            name,
        } = denial;
        match action {
            LogAction::Single(times) => {
                let name = truncate_name(name);
                warn!(principal, %from, operation, resource_type, name, times, "authorization denied");
            }
            LogAction::Overflow(times) => warn!(
                times,
                "authorization denied: too many distinct denials to log individually"
            ),
            LogAction::Skip => {}
        }
    }
}

/// Truncates a name and escapes it, so that it cannot start a new log line.
fn truncate_name(name: &str) -> String {
    name.chars()
        .take(MAX_NAME_CHARS)
        .flat_map(char::escape_debug)
        .collect()
}

impl DenialState {
    fn record(&mut self, denial: Denial<'_>, now: Moment) -> LogAction {
        let key = (denial.operation, denial.resource_type);
        *self.counts.entry(key).or_default() += 1;
        let cause = DenialKey {
            principal: denial.principal.to_owned(),
            from: denial.from,
            operation: denial.operation,
            resource_type: denial.resource_type,
            name: denial.name.chars().take(MAX_NAME_CHARS).collect(),
        };
        match self.causes.limiter(cause, now) {
            Some(limiter) => limiter.record(now).map_or(LogAction::Skip, LogAction::Single),
            None => self
                .overflow
                .record(now)
                .map_or(LogAction::Skip, LogAction::Overflow),
        }
    }

    fn collect(&self, collected: &mut Collected) {
        for ((operation, resource_type), count) in &self.counts {
            collected.counter_with_labels(
                "millrace_requests_denied_total",
                "Requests denied by the authorizer, by operation and resource type.",
                &[("operation", operation), ("resource_type", resource_type)],
                *count,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::log_limiter::KEYS_MAX;

    fn at(seconds: u64) -> Moment {
        Moment::default().after(Duration::from_secs(seconds))
    }

    fn denied(name: &str) -> Denial<'_> {
        Denial {
            principal: "User:alice",
            from: IpAddr::from([10, 0, 0, 7]),
            operation: "READ",
            resource_type: "TOPIC",
            name,
        }
    }

    #[test]
    fn repeated_denial_is_logged_at_once_and_then_once_a_minute_with_a_count() {
        let mut state = DenialState::default();
        let logged: Vec<(u64, u64)> = (0..200)
            .filter_map(|second| match state.record(denied("orders"), at(second)) {
                LogAction::Single(times) => Some((second, times)),
                _ => None,
            })
            .collect();
        assert_eq!(logged, [(0, 1), (60, 60), (120, 60), (180, 60)]);
        assert_eq!(state.record(denied("returns"), at(200)), LogAction::Single(1));
        assert_eq!(state.counts[&("READ", "TOPIC")], 201);
    }

    #[test]
    fn many_distinct_names_use_bounded_memory_and_one_log_line() {
        let mut state = DenialState::default();
        let name = |n: usize| format!("{n}{}", "x".repeat(30_000));
        for n in 0..KEYS_MAX {
            assert_eq!(state.record(denied(&name(n)), at(1)), LogAction::Single(1));
        }
        assert_eq!(state.record(denied("one more"), at(1)), LogAction::Overflow(1));
        assert_eq!(state.record(denied("another"), at(2)), LogAction::Skip);
        assert_eq!(state.causes.keys().count(), KEYS_MAX);
        assert!(
            state
                .causes
                .keys()
                .all(|cause| cause.name.len() <= MAX_NAME_CHARS)
        );
        assert_eq!(state.record(denied("one more"), at(61)), LogAction::Single(1));
        assert_eq!(state.causes.keys().count(), 1);
    }

    #[test]
    fn newlines_in_a_name_are_escaped() {
        assert_eq!(truncate_name("a\nERROR b"), "a\\nERROR b");
    }
}
