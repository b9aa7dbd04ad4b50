//! That no controller answers, as an operator is told of it: once it has lasted, with whom was tried and why it failed, then
//! ever more rarely.
//!
//! Must not: log, or decide whom to try.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;
use observe::log_limiter::{LogInterval, LogLimiter};

/// A controller that fails over, or starts a little later than its brokers, is nothing to be told of.
const FIRST_WARNING_DELAY: Duration = Duration::from_secs(2);
const INTERVAL: LogInterval = LogInterval {
    first: Duration::from_secs(10),
    max: Duration::from_mins(5),
};

/// Whether controllers answer.
#[derive(Debug, Default)]
pub enum UnreachableTracker {
    /// As far as is known.
    #[default]
    Reachable,
    /// Nobody did since then.
    Unreachable {
        /// The first time that nobody did.
        since: Moment,
        /// Why not, by address.
        tried: BTreeMap<String, String>,
        /// When it is told.
        limiter: LogLimiter,
    },
}

/// What is to be told.
#[derive(Debug, PartialEq, Eq)]
pub struct UnreachableReport {
    /// Whom, and why they did not answer.
    pub tried: String,
    /// How long it has been so.
    pub duration: Duration,
}

impl UnreachableTracker {
    /// This one did not answer, or is of no use.
    pub fn record_failure(
        &mut self,
        address: &str,
        reason: String,
        now: Moment,
    ) -> Option<UnreachableReport> {
        if let UnreachableTracker::Reachable = self {
            *self = UnreachableTracker::Unreachable {
                since: now,
                tried: BTreeMap::new(),
                limiter: LogLimiter::new(now.after(FIRST_WARNING_DELAY), INTERVAL),
            };
        }
        let UnreachableTracker::Unreachable {
            since,
            tried,
            limiter,
        } = self
        else {
            return None;
        };
        tried.insert(address.to_owned(), reason);
        limiter.record(now)?;
        let failures: Vec<String> = tried
            .iter()
            .map(|(address, reason)| format!("{address}: {reason}"))
            .collect();
        // Names may be other ones the next time.
        tried.clear();
        Some(UnreachableReport {
            tried: failures.join("; "),
            duration: now.since(*since),
        })
    }

    /// One answers. Returns whether it was told that none did.
    pub fn reset(&mut self) -> bool {
        match std::mem::take(self) {
            UnreachableTracker::Reachable => false,
            UnreachableTracker::Unreachable { limiter, .. } => limiter.has_logged(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::from_start(Duration::from_secs(seconds))
    }

    /// A broker that reached no controller said nothing at all.
    #[test]
    fn outage_is_reported_after_a_delay_then_with_backoff_and_on_recovery() {
        let mut tracker = UnreachableTracker::default();
        let report: Vec<u64> = (0..1_000)
            .filter(|second| {
                let address = format!("c:{}", second % 2);
                tracker
                    .record_failure(&address, "refused".to_owned(), at(*second))
                    .is_some()
            })
            .collect();
        assert_eq!(report, [2, 12, 32, 72, 152, 312, 612, 912]);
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
