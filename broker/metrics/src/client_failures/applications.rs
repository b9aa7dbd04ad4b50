//! Tells which applications keep failing, whatever the others at their listener do.
//!
//! Clients choose most of a key, so the number of entries and the length of their names are limited.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use broker_core::outage::{OUTAGE_AFTER, QUIET_PERIOD};
use ids::Moment;
use metadata::security::ResourceType;

use super::kinds::{Attempt, Cause};
use super::streaks::LONG_QUIET_PERIOD;

const ENTRIES_MAX: usize = 256;
/// The longest name of a topic.
const NAME_BYTES_MAX: usize = 249;
/// Longer than Kubernetes waits before it restarts an application that has exited on an error.
const REMEMBERED_FOR: Duration = Duration::from_mins(6);

/// An application, as far as a broker can tell it from others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Application {
    client_id: String,
    principal: String,
}

impl Application {
    /// Creates an identity. Before the authentication, `principal` is the one that the client claims.
    pub fn new(client_id: &str, principal: &str) -> Self {
        Self {
            client_id: shorten(client_id),
            principal: shorten(principal),
        }
    }

    /// Returns the client ID.
    pub fn client_id(&self) -> &str {
        &self.client_id
    }

    /// Returns the principal.
    pub fn principal(&self) -> &str {
        &self.principal
    }
}

/// The topic, group or transactional ID for which a request has failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resource {
    pub kind: ResourceType,
    pub name: String,
}

impl Resource {
    /// Returns `None` for a longer name than a topic can have. A part of it would be the name of something else.
    pub fn new(kind: ResourceType, name: &str) -> Option<Self> {
        (name.len() <= NAME_BYTES_MAX).then(|| Self {
            kind,
            name: name.to_owned(),
        })
    }
}

fn shorten(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}

/// One way in which one application fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ApplicationFailure {
    pub application: Application,
    pub attempt: Attempt,
    pub cause: Cause,
    pub resource: Option<Resource>,
}

/// The latest occurrence of a failure, and its first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Occurrences {
    pub first_at: Moment,
    last_at: Moment,
    /// The time between the last two.
    interval: Duration,
    pub host: IpAddr,
    pub detail: String,
}

impl Occurrences {
    fn length(&self) -> Duration {
        self.last_at.since(self.first_at)
    }

    /// Returns true if a further occurrence would be a new failure. Clients retry a retriable error at once, so two that are
    /// further apart are two leader changes, or two instances of the application that have each met one.
    fn is_forgotten(&self, cause: Cause, now: Moment) -> bool {
        let limit = if cause.is_retriable() {
            QUIET_PERIOD
        } else {
            REMEMBERED_FOR
        };
        limit < now.since(self.last_at)
    }

    /// Returns true if the next occurrence is overdue.
    fn has_ended(&self, cause: Cause, now: Moment) -> bool {
        self.is_forgotten(cause, now) || LONG_QUIET_PERIOD.max(2 * self.interval) < now.since(self.last_at)
    }
}

#[derive(Debug, Default)]
pub(super) struct Applications(BTreeMap<ApplicationFailure, Occurrences>);

impl Applications {
    pub(super) fn record_failure(
        &mut self,
        failure: ApplicationFailure,
        host: IpAddr,
        detail: String,
        now: Moment,
    ) {
        let earlier = self
            .0
            .remove(&failure)
            .filter(|earlier| !earlier.is_forgotten(failure.cause, now));
        if self.0.len() == ENTRIES_MAX {
            self.make_room(now);
        }
        let occurrences = Occurrences {
            first_at: earlier.as_ref().map_or(now, |earlier| earlier.first_at),
            last_at: now,
            interval: earlier.map_or(Duration::ZERO, |earlier| now.since(earlier.last_at)),
            host,
            detail,
        };
        self.0.insert(failure, occurrences);
    }

    /// Drops the shortest entry, so that a client that changes its ID with every request displaces only its own.
    fn make_room(&mut self, now: Moment) {
        let worth = |(failure, occurrences): &(&ApplicationFailure, &Occurrences)| {
            (
                !occurrences.has_ended(failure.cause, now),
                occurrences.length(),
                occurrences.last_at,
            )
        };
        if let Some(shortest) = self
            .0
            .iter()
            .min_by_key(worth)
            .map(|(failure, _)| failure.clone())
        {
            self.0.remove(&shortest);
        }
    }

    /// A success may be for another topic or group, so a failure that names one ends only when it no longer recurs.
    pub(super) fn record_success(&mut self, application: &Application, attempt: Attempt) {
        self.0.retain(|failure, _| {
            failure.attempt != attempt
                || failure.application != *application
                || failure.resource.is_some()
                || failure.cause.outlasts_success()
        });
    }

    /// Forgets the failures that have ended, and returns those that have lasted or that no retry can end.
    pub(super) fn lasting(&mut self, now: Moment) -> Vec<(ApplicationFailure, Occurrences)> {
        self.0
            .retain(|failure, occurrences| !occurrences.is_forgotten(failure.cause, now));
        let lasting = (self.0.iter()).filter(|(failure, occurrences)| {
            let has_lasted = failure.cause == Cause::RemovedVersion || OUTAGE_AFTER <= occurrences.length();
            has_lasted && !occurrences.has_ended(failure.cause, now)
        });
        lasting
            .map(|(failure, occurrences)| (failure.clone(), occurrences.clone()))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use wire::{ApiKey, ErrorCode};

    use super::*;

    const PRODUCE: Attempt = Attempt::Api(ApiKey::Produce);

    fn at(seconds: u64) -> Moment {
        Moment::default().after(Duration::from_secs(seconds))
    }

    fn failure(client_id: &str, code: ErrorCode) -> ApplicationFailure {
        ApplicationFailure {
            application: Application::new(client_id, "User:a"),
            attempt: PRODUCE,
            cause: Cause::OtherError(code),
            resource: None,
        }
    }

    fn fail(applications: &mut Applications, client_id: &str, seconds: u64) {
        record(
            applications,
            failure(client_id, ErrorCode::INVALID_REQUIRED_ACKS),
            seconds,
        );
    }

    fn record(applications: &mut Applications, failure: ApplicationFailure, seconds: u64) {
        applications.record_failure(failure, Ipv4Addr::LOCALHOST.into(), String::new(), at(seconds));
    }

    fn named(applications: &mut Applications, seconds: u64) -> Vec<String> {
        let lasting = applications.lasting(at(seconds)).into_iter();
        lasting
            .map(|(failure, _)| failure.application.client_id)
            .collect()
    }

    #[test]
    fn only_its_own_success_ends_the_failure_of_an_application() {
        let mut applications = Applications::default();
        fail(&mut applications, "shop", 0);
        assert!(named(&mut applications, 5).is_empty());
        applications.record_success(&Application::new("billing", "User:a"), PRODUCE);
        fail(&mut applications, "shop", 5);
        assert_eq!(named(&mut applications, 5), ["shop"]);
        applications.record_success(&Application::new("shop", "User:a"), PRODUCE);
        assert!(named(&mut applications, 5).is_empty());
    }

    #[test]
    fn a_failure_ends_when_it_no_longer_recurs() {
        let mut applications = Applications::default();
        fail(&mut applications, "shop", 0);
        fail(&mut applications, "shop", 5);
        assert_eq!(named(&mut applications, 20), ["shop"]);
        assert!(named(&mut applications, 21).is_empty());
    }

    #[test]
    fn a_topic_that_works_does_not_hide_one_that_fails() {
        let mut applications = Applications::default();
        for seconds in 0..=5 {
            let failure = ApplicationFailure {
                resource: Resource::new(ResourceType::Topic, "orders"),
                ..failure("shop", ErrorCode::NOT_ENOUGH_REPLICAS)
            };
            record(&mut applications, failure, seconds);
            applications.record_success(&Application::new("shop", "User:a"), PRODUCE);
        }
        assert_eq!(named(&mut applications, 5), ["shop"]);
    }

    #[test]
    fn two_instances_that_each_meet_one_leader_change_are_not_named() {
        let mut applications = Applications::default();
        record(
            &mut applications,
            failure("rdkafka", ErrorCode::NOT_LEADER_OR_FOLLOWER),
            0,
        );
        record(
            &mut applications,
            failure("rdkafka", ErrorCode::NOT_LEADER_OR_FOLLOWER),
            6,
        );
        assert!(named(&mut applications, 6).is_empty());
    }

    #[test]
    fn an_application_that_exits_on_its_error_is_named_between_its_restarts() {
        let mut applications = Applications::default();
        fail(&mut applications, "shop", 0);
        assert!(named(&mut applications, 100).is_empty());
        fail(&mut applications, "shop", 160);
        assert_eq!(named(&mut applications, 460), ["shop"]);
        assert!(named(&mut applications, 481).is_empty());
    }

    #[test]
    fn a_flood_of_client_ids_is_bounded_and_hides_no_lasting_failure() {
        let mut applications = Applications::default();
        fail(&mut applications, "shop", 0);
        fail(&mut applications, "shop", 5);
        for number in 0..10 * ENTRIES_MAX {
            fail(&mut applications, &format!("{number}{}", "é".repeat(20_000)), 6);
        }
        assert_eq!(applications.0.len(), ENTRIES_MAX);
        assert!(
            applications
                .0
                .keys()
                .all(|failure| failure.application.client_id.len() <= NAME_BYTES_MAX)
        );
        assert_eq!(named(&mut applications, 6), ["shop"]);
    }
}
