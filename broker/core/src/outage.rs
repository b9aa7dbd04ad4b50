//! Tells lasting failures from passing ones, whatever their cause.
//!
//! A failure is an outage once it has recurred for [`OUTAGE_AFTER`]. A success does not end it, because other requests may
//! succeed while one client fails. It ends when it no longer recurs.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ids::{Moment, Offset, PartitionId};

/// Longer than a leader election takes.
pub const OUTAGE_AFTER: Duration = Duration::from_secs(5);

/// Longer than the retry backoff of clients.
pub const QUIET_PERIOD: Duration = Duration::from_secs(3);

/// Clients choose the offsets that they read, so the number of failures needs a limit.
const REQUEST_FAILURES_MAX: usize = 100_000;

/// The work on a partition that has failed. The most fundamental comes first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    /// Beginning to serve as the leader, or as the coordinator of an internal partition.
    Start,
    Write,
    /// Advancing the high watermark from this offset.
    Commit(Offset),
    /// Reading from this offset. A consumer that makes progress never fails twice in the same way.
    Read(Offset),
    /// A coordinator's request or marker.
    Coordinate,
    /// Serving the share partition of this group.
    Share(Arc<str>),
    /// Copying the records from this offset, as a follower outside the ISR.
    CatchUp(Offset),
}

impl Activity {
    /// Returns true if the broker finds this failure by examining its state, and not in a request.
    fn is_probed(&self) -> bool {
        matches!(self, Self::Start | Self::Commit(_) | Self::CatchUp(_))
    }
}

/// One observation of a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub partition: PartitionId,
    pub activity: Activity,
    pub error: Cow<'static, str>,
}

/// A failure that has lasted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The latest observation.
    pub failure: Failure,
    pub duration: Duration,
}

#[derive(Debug)]
struct Streak {
    first_at: Moment,
    last_at: Moment,
    /// The time within which the failure has to recur.
    quiet_period: Duration,
    error: Cow<'static, str>,
}

impl Streak {
    fn has_ended(&self, now: Moment) -> bool {
        self.quiet_period < now.since(self.last_at)
    }
}

type Streaks = BTreeMap<(PartitionId, Activity), Streak>;

/// The recent failures of one broker.
#[derive(Debug, Default)]
pub struct OutageTracker {
    requests: Streaks,
    probes: Streaks,
}

impl OutageTracker {
    /// Records that a request has failed, or has been waiting since `began`.
    pub fn record(&mut self, failure: Failure, began: Moment, now: Moment) {
        assert!(
            !failure.activity.is_probed(),
            "a request reports only its own activity"
        );
        let key = (failure.partition, failure.activity);
        let earlier = self.requests.remove(&key).filter(|streak| !streak.has_ended(now));
        // The next attempt will take as long before it fails or is overdue.
        let quiet_period = QUIET_PERIOD + now.since(began).min(OUTAGE_AFTER);
        if self.requests.len() < REQUEST_FAILURES_MAX {
            let streak = Streak {
                first_at: earlier.map_or(began, |streak| streak.first_at.min(began)),
                last_at: now,
                quiet_period,
                error: failure.error,
            };
            self.requests.insert(key, streak);
        }
    }

    /// Replaces the failures of the previous probe, and forgets the requests that no longer fail.
    pub fn on_probed(&mut self, failures: Vec<Failure>, now: Moment) {
        let previous = std::mem::take(&mut self.probes);
        for failure in failures {
            assert!(
                failure.activity.is_probed(),
                "a probe reports only probed activities"
            );
            let key = (failure.partition, failure.activity);
            let streak = Streak {
                first_at: previous.get(&key).map_or(now, |streak| streak.first_at),
                last_at: now,
                quiet_period: QUIET_PERIOD,
                error: failure.error,
            };
            self.probes.insert(key, streak);
        }
        self.requests.retain(|_, streak| !streak.has_ended(now));
    }

    /// Returns the lasting failures, ordered by partition and activity.
    #[must_use]
    pub fn outages(&self, now: Moment) -> Vec<Outage> {
        let requests = self.requests.iter().filter(|(_, streak)| !streak.has_ended(now));
        let mut lasting: Vec<_> = requests
            .chain(&self.probes)
            .filter(|(_, streak)| streak.last_at.since(streak.first_at) >= OUTAGE_AFTER)
            .collect();
        lasting.sort_by_key(|(key, _)| *key);
        let to_outage = |((partition, activity), streak): (&(PartitionId, Activity), &Streak)| Outage {
            failure: Failure {
                partition: *partition,
                activity: activity.clone(),
                error: streak.error.clone(),
            },
            duration: now.since(streak.first_at),
        };
        lasting.into_iter().map(to_outage).collect()
    }
}

#[cfg(test)]
mod tests {
    use ids::{PartitionIndex, TopicId, Uuid};

    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::START.after(Duration::from_secs(seconds))
    }

    fn failure(activity: Activity, error: &str) -> Failure {
        let partition = PartitionId {
            topic: TopicId(Uuid(1)),
            index: PartitionIndex(0),
        };
        Failure {
            partition,
            activity,
            error: error.to_owned().into(),
        }
    }

    fn errors(tracker: &OutageTracker, seconds: u64) -> Vec<String> {
        let outages = tracker.outages(at(seconds)).into_iter();
        outages.map(|outage| outage.failure.error.into_owned()).collect()
    }

    #[test]
    fn a_failure_is_an_outage_with_its_last_error_while_it_keeps_recurring() {
        let mut tracker = OutageTracker::default();
        for second in [0, 2, 4] {
            tracker.record(failure(Activity::Write, "first"), at(second), at(second));
        }
        assert!(errors(&tracker, 5).is_empty());

        tracker.record(failure(Activity::Write, "last"), at(6), at(6));

        assert_eq!(errors(&tracker, 9), ["last"]);
        assert!(errors(&tracker, 10).is_empty());
    }

    #[test]
    fn rare_failures_and_a_reader_that_advances_are_no_outage() {
        let mut tracker = OutageTracker::default();
        for step in 0..20 {
            let read = Activity::Read(Offset(step.try_into().unwrap()));
            tracker.record(failure(read, "downloading"), at(step), at(step));
            if step % 4 == 0 {
                tracker.record(failure(Activity::Write, "rare"), at(step), at(step));
            }
            assert!(errors(&tracker, step).is_empty());
        }
    }

    #[test]
    fn one_long_wait_is_an_outage() {
        let mut tracker = OutageTracker::default();
        tracker.record(failure(Activity::Write, "waiting"), at(0), at(5));
        assert_eq!(tracker.outages(at(6))[0].duration, Duration::from_secs(6));
    }

    #[test]
    fn waits_that_a_client_keeps_abandoning_are_an_outage() {
        let mut tracker = OutageTracker::default();
        tracker.record(failure(Activity::Write, "waiting"), at(0), at(4));
        assert!(errors(&tracker, 8).is_empty());

        tracker.record(failure(Activity::Write, "waiting"), at(5), at(9));

        assert_eq!(errors(&tracker, 14), ["waiting"]);
    }

    #[test]
    fn a_probed_outage_ends_with_the_first_probe_that_lacks_it() {
        let mut tracker = OutageTracker::default();
        for second in [0, 5] {
            let commit = Activity::Commit(Offset(second.try_into().unwrap()));
            let found = vec![failure(commit, "advancing"), failure(Activity::Start, "loading")];
            tracker.on_probed(found, at(second));
        }
        assert_eq!(errors(&tracker, 5), ["loading"]);

        tracker.on_probed(Vec::new(), at(6));

        assert!(errors(&tracker, 6).is_empty());
    }
}
