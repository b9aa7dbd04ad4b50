//! Tracks topic auto-creations: those in flight, and recent failure reasons.
//!
//! This module must not send the creation request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker_requests::connected_clients::truncated;
use grpc::v1::RefusalKind;
use ids::Moment;
use observe::log_limiter::KeyedLogLimiter;
use parking_lot::Mutex;

/// The maximum number of auto-creations in flight, which is also the partition limit of one command (R2.2).
const IN_FLIGHT_MAX: usize = 10_000;

/// Clients ask again within this time. After it, the policy may have changed.
const POLICY_VIOLATION_LIFETIME: Duration = Duration::from_secs(2);

/// The auto-creations that this broker has requested.
#[derive(Debug, Default)]
pub struct CreationAttempts {
    in_flight: Mutex<BTreeSet<String>>,
    /// Why the last creation of each topic failed. A streams group reports this to its members.
    failures: Mutex<BTreeMap<String, (RefusalKind, String)>>,
    /// When a policy last rejected the creation of a topic for a principal.
    policy_violations: Mutex<BTreeMap<(String, String), Moment>>,
    /// Rate-limits the warnings by failure reason.
    log_failure: Mutex<KeyedLogLimiter<String>>,
}

impl CreationAttempts {
    /// Marks a creation as in flight until [`Self::finish`]. Returns false if it is already, or if too many are, in which case the
    /// client will retry.
    pub(super) fn begin(&self, name: &str) -> bool {
        let mut in_flight = self.in_flight.lock();
        in_flight.len() < IN_FLIGHT_MAX && in_flight.insert(name.to_owned())
    }

    /// Marks a creation as finished, successfully or not.
    pub(super) fn finish(&self, name: &str) {
        self.in_flight.lock().remove(name);
    }

    /// Remembers why a topic was not created. All reasons are forgotten when there are too many.
    pub fn record_failure(&self, name: &str, kind: RefusalKind, reason: &str) {
        let mut failures = self.failures.lock();
        if failures.len() >= IN_FLIGHT_MAX {
            failures.clear();
        }
        failures.insert(name.to_owned(), (kind, truncated(reason).to_owned()));
    }

    /// Remembers that a policy has rejected a creation.
    pub fn record_policy_violation(&self, name: &str, principal: &str, now: Moment) {
        let mut violations = self.policy_violations.lock();
        if violations.len() >= IN_FLIGHT_MAX {
            violations.clear();
        }
        violations.insert((name.to_owned(), principal.to_owned()), now);
    }

    /// Returns true if a policy has just rejected the principal's creation of a topic.
    pub fn has_policy_violation(&self, name: &str, principal: String, now: Moment) -> bool {
        let violations = self.policy_violations.lock();
        violations
            .get(&(name.to_owned(), principal))
            .is_some_and(|at| now.since(*at) < POLICY_VIOLATION_LIFETIME)
    }

    /// Forgets the failure of a topic that has been created.
    pub fn record_success(&self, name: &str) {
        self.failures.lock().remove(name);
    }

    /// Returns why the last creation of a topic failed.
    pub fn last_failure(&self, name: &str) -> Option<String> {
        self.failures.lock().get(name).map(|(_, reason)| reason.clone())
    }

    /// Returns true if the last creation of a topic failed because the cluster has too few brokers for its replicas.
    pub fn lacks_brokers(&self, name: &str) -> bool {
        let failures = self.failures.lock();
        matches!(
            failures.get(name),
            Some((RefusalKind::InvalidReplicationFactor, _))
        )
    }

    /// Counts a failure. If it should be logged now, returns its count since it was last logged.
    pub fn log_failure(&self, reason: &str, now: Moment) -> Option<u64> {
        self.log_failure.lock().record(reason.to_owned(), now)
    }
}
