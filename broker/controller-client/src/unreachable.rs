//! Decides when to warn that no controller is reachable: after a short delay, with each address and its error, and then
//! at growing intervals.
//!
//! This module must not log, or choose the controller to try.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;
use observe::log_limiter::{LogInterval, LogLimiter};

/// The delay before the first warning, so that a failover or a controller that starts slightly late is not reported.
const FIRST_WARNING_DELAY: Duration = Duration::from_secs(2);
const INTERVAL: LogInterval = LogInterval {
    first: Duration::from_secs(10),
    max: Duration::from_mins(5),
};

/// The reachability of the controllers.
#[derive(Debug, Default)]
pub struct UnreachableTracker(Option<Outage>);

/// A period in which every call has failed.
#[derive(Debug)]
struct Outage {
    /// The time of the first failure.
    since: Moment,
    /// The last error by address.
    tried: BTreeMap<String, String>,
    limiter: LogLimiter,
}

/// The content of a warning.
#[derive(Debug, PartialEq, Eq)]
pub struct UnreachableReport {
    /// The addresses that were tried, with their errors.
    pub tried: String,
    /// The duration of the outage so far.
    pub duration: Duration,
}

impl UnreachableTracker {
    /// Records a failed call. Returns a report if a warning is due.
    pub fn record_failure(
        &mut self,
        address: &str,
        reason: String,
        now: Moment,
    ) -> Option<UnreachableReport> {
        let outage = self.0.get_or_insert_with(|| Outage {
            since: now,
            tried: BTreeMap::new(),
            limiter: LogLimiter::new(now.after(FIRST_WARNING_DELAY), INTERVAL),
        });
        outage.tried.insert(address.to_owned(), reason);
        outage.limiter.record(now)?;
        let failures: Vec<String> = outage
            .tried
            .iter()
            .map(|(address, reason)| format!("{address}: {reason}"))
            .collect();
        // The addresses may differ by the next report.
        outage.tried.clear();
        Some(UnreachableReport {
            tried: failures.join("; "),
            duration: now.since(outage.since),
        })
    }

    /// Records a successful call. Returns true if the outage had been reported.
    pub fn reset(&mut self) -> bool {
        self.0.take().is_some_and(|outage| outage.limiter.has_logged())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::from_start(Duration::from_secs(seconds))
    }

    /// Regression: a broker that could not reach any controller logged nothing.
    #[test]
    fn outage_is_reported_after_a_delay_then_with_backoff_and_on_recovery() {
        let mut tracker = UnreachableTracker::default();
        let reported_at: Vec<u64> = (0..1_000)
            .filter(|second| {
                let address = format!("c:{}", second % 2);
                tracker
                    .record_failure(&address, "refused".to_owned(), at(*second))
                    .is_some()
            })
            .collect();
        assert_eq!(reported_at, [2, 12, 32, 72, 152, 312, 612, 912]);
        assert!(tracker.reset());
        assert!(!tracker.reset());
    }

    #[test]
    fn report_lists_each_address_and_its_failure() {
        let mut tracker = UnreachableTracker::default();
        assert_eq!(tracker.record_failure("c:2", "refused".to_owned(), at(0)), None);
        let report = tracker.record_failure("c:1", "no such name".to_owned(), at(3));
        let expected = UnreachableReport {
            tried: "c:1: no such name; c:2: refused".to_owned(),
            duration: Duration::from_secs(3),
        };
        assert_eq!(report, Some(expected));
    }

    #[test]
    fn brief_failover_is_not_reported() {
        let mut tracker = UnreachableTracker::default();
        for second in [0, 10, 20] {
            assert_eq!(
                tracker.record_failure("c:1", "closed".to_owned(), at(second)),
                None
            );
            assert_eq!(
                tracker.record_failure("c:2", "not active".to_owned(), at(second + 1)),
                None
            );
            assert!(!tracker.reset());
        }
    }
}
