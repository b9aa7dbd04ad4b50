//! Tells the attempts that keep failing at one listener from those that fail now and then.
//!
//! A streak lasts while its failure recurs and no attempt of the same kind succeeds. Clients choose no part of its key, so
//! the number of streaks is bounded.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use broker_core::outage::{OUTAGE_AFTER, QUIET_PERIOD};
use ids::Moment;

use super::kinds::{Attempt, Cause};

/// Longer than librdkafka's `reconnect.backoff.max.ms`, and than an application takes to restart after a fatal error.
pub(super) const LONG_QUIET_PERIOD: Duration = Duration::from_secs(15);

/// A kind of attempt that has kept failing for the same cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastingFailure {
    pub attempt: Attempt,
    pub cause: Cause,
    pub duration: Duration,
    /// The client and the detail of the latest failure.
    pub host: IpAddr,
    pub detail: String,
}

#[derive(Debug)]
struct Streak {
    first_at: Moment,
    last_at: Moment,
    host: IpAddr,
    detail: String,
}

impl Streak {
    fn has_ended(&self, cause: Cause, now: Moment) -> bool {
        let quiet_period = match cause {
            // Clients retry these at once, and two failovers in a row must not look like one outage.
            Cause::ClusterError(_) | Cause::ListenerRate => QUIET_PERIOD,
            _ => LONG_QUIET_PERIOD,
        };
        quiet_period < now.since(self.last_at)
    }
}

#[derive(Debug, Default)]
pub(super) struct Streaks(BTreeMap<(Attempt, Cause), Streak>);

impl Streaks {
    pub(super) fn record_failure(
        &mut self,
        attempt: Attempt,
        cause: Cause,
        host: IpAddr,
        detail: String,
        now: Moment,
    ) {
        let earlier = self.0.get(&(attempt, cause));
        let ongoing = earlier.filter(|streak| !streak.has_ended(cause, now));
        let streak = Streak {
            first_at: ongoing.map_or(now, |streak| streak.first_at),
            last_at: now,
            host,
            detail,
        };
        self.0.insert((attempt, cause), streak);
    }

    pub(super) fn record_success(&mut self, attempt: Attempt) {
        self.0
            .retain(|(failed, cause), _| *failed != attempt || cause.outlasts_success());
    }

    /// Forgets the streaks that have ended, and returns those that have lasted.
    pub(super) fn lasting(&mut self, now: Moment) -> Vec<LastingFailure> {
        self.0.retain(|(_, cause), streak| !streak.has_ended(*cause, now));
        let lasting =
            (self.0.iter()).filter(|(_, streak)| OUTAGE_AFTER <= streak.last_at.since(streak.first_at));
        lasting
            .map(|((attempt, cause), streak)| LastingFailure {
                attempt: *attempt,
                cause: *cause,
                duration: now.since(streak.first_at),
                host: streak.host,
                detail: streak.detail.clone(),
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use wire::{ApiKey, ErrorCode};

    use super::*;

    const FIND_COORDINATOR: Attempt = Attempt::Api(ApiKey::FindCoordinator);

    fn at(seconds: u64) -> Moment {
        Moment::START.after(Duration::from_secs(seconds))
    }

    fn fail_at(streaks: &mut Streaks, attempt: Attempt, cause: Cause, seconds: &[u64]) {
        for second in seconds {
            streaks.record_failure(attempt, cause, [127, 0, 0, 1].into(), String::new(), at(*second));
        }
    }

    fn causes(streaks: &mut Streaks, second: u64) -> Vec<Cause> {
        let lasting = streaks.lasting(at(second));
        lasting.iter().map(|failure| failure.cause).collect()
    }

    #[test]
    fn a_failure_lasts_once_it_has_recurred_for_five_seconds_and_until_it_stops() {
        let mut streaks = Streaks::default();
        fail_at(&mut streaks, Attempt::Connection, Cause::ConnectionLimit, &[0, 4]);
        assert_eq!(causes(&mut streaks, 13), []);

        fail_at(&mut streaks, Attempt::Connection, Cause::ConnectionLimit, &[14]);

        assert_eq!(causes(&mut streaks, 29), [Cause::ConnectionLimit]);
        assert_eq!(causes(&mut streaks, 30), []);
    }

    #[test]
    fn a_success_ends_only_the_streaks_of_its_own_attempt() {
        let mut streaks = Streaks::default();
        let plain = Attempt::Authentication("PLAIN");
        fail_at(&mut streaks, Attempt::Connection, Cause::ConnectionLimit, &[0, 5]);
        fail_at(&mut streaks, plain, Cause::Rejected, &[0, 5]);

        streaks.record_success(Attempt::Connection);
        streaks.record_success(Attempt::Authentication("OAUTHBEARER"));

        assert_eq!(causes(&mut streaks, 5), [Cause::Rejected]);
    }

    #[test]
    fn a_missing_internal_topic_outlasts_the_success_of_other_coordinators() {
        let mut streaks = Streaks::default();
        let missing = Cause::InternalTopicMissing("__transaction_state");
        fail_at(&mut streaks, FIND_COORDINATOR, missing, &[0, 5]);

        streaks.record_success(FIND_COORDINATOR);

        assert_eq!(causes(&mut streaks, 5), [missing]);
    }

    #[test]
    fn two_short_failovers_are_not_one_failure() {
        let mut streaks = Streaks::default();
        let loading = Cause::ClusterError(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);

        fail_at(
            &mut streaks,
            Attempt::Api(ApiKey::JoinGroup),
            loading,
            &[0, 1, 5, 6],
        );

        assert_eq!(causes(&mut streaks, 6), []);
    }
}
