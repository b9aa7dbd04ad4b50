//! Finds the problems of a group in its history and its progress.
//!
//! This module must not read a clock or a log.

use std::collections::BTreeSet;
use std::time::Duration;

use groups_core::{EventKind, HistoryEntry};
use ids::{Moment, Offset, PartitionId};

use super::progress::Rates;

/// A failure counts for this long. It is longer than Kubernetes waits before it restarts a container.
pub(super) const RECENT: Duration = Duration::from_mins(6);
/// The time in which a healthy member takes a partition over and commits.
const TAKEOVER_TIME: Duration = Duration::from_secs(7);
/// The time after a rebalance in which a consumer gets its first record, fails on it and leaves.
const FIRST_RECORD_TIME: Duration = Duration::from_secs(4);

/// Something that is wrong with a group.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Problem {
    /// Members or clients have failed in one way.
    Failures {
        failures: Failures,
        /// The last join of the member or of the instance ID in question.
        join: Option<Box<HistoryEntry>>,
        /// The assignors that the members have in common.
        assignors: Vec<String>,
        stuck: Option<Stuck>,
    },
    CrashLoop(Stuck),
    /// The values of `group.remote.assignor`, each with its number of members.
    AssignorsDiffer(Vec<(String, usize)>),
    FallingBehind(Behind),
}

/// The recent events of one kind.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Failures {
    pub count: u32,
    pub first_at: Moment,
    pub last: Box<HistoryEntry>,
}

/// A partition whose first unread record has not changed for a while.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Waiting {
    pub topic: String,
    pub partition: PartitionId,
    pub next: Offset,
    pub is_committed: bool,
    /// True if records have arrived meanwhile.
    pub has_grown: bool,
    pub since: Moment,
}

/// A partition that waits, although members have come and gone.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Stuck {
    pub waiting: Waiting,
    pub departures: Failures,
    /// False if only one session has timed out so far. A consumer that exits without leaving needs minutes for a loop.
    pub is_loop: bool,
}

/// A topic that is written faster than the group reads it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Behind {
    pub topic: String,
    pub lag: i64,
    pub rates: Rates,
    pub members: usize,
    pub partitions: usize,
    /// The age of the oldest unread record.
    pub time_behind: Option<Duration>,
    /// `retention.ms`, if it deletes records.
    pub retention: Option<Duration>,
}

impl Failures {
    fn of<'a>(entries: impl IntoIterator<Item = &'a HistoryEntry>) -> Option<Self> {
        let entries = Vec::from_iter(entries);
        Some(Self {
            count: entries
                .iter()
                .map(|entry| entry.count)
                .fold(0, u32::saturating_add),
            first_at: entries.first()?.at,
            last: Box::new((*entries.last()?).clone()),
        })
    }
}

impl Stuck {
    /// Returns the partition if members come and go while it waits. `size` is the most members that the group has had.
    pub fn find(history: &[HistoryEntry], waiting: Waiting, size: usize, now: Moment) -> Option<Self> {
        let later = &history[history.partition_point(|entry| entry.at < waiting.since)..];
        let mut joined = BTreeSet::new();
        let mut ended = Vec::new();
        let mut assigned_at = waiting.since;
        for entry in later {
            let kind = entry.event.kind;
            if matches!(kind, EventKind::Joined | EventKind::Rebalanced) {
                assigned_at = entry.at;
            }
            // A healthy consumer that starts at the end of an idle partition commits nothing either, but it stays.
            let has_failed = kind.is_failure() || entry.at.since(assigned_at) <= FIRST_RECORD_TIME;
            if kind == EventKind::Joined {
                joined.insert(&entry.event.member);
            } else if kind.is_departure()
                && joined.remove(&entry.event.member)
                && (waiting.is_committed || waiting.has_grown || has_failed)
            {
                ended.push(entry);
            }
        }
        // Without an offset, the records may be older than the group, and two rolling restarts would look the same.
        let needed = if waiting.is_committed {
            2
        } else {
            2 * size.max(1) + 1
        };
        let is_loop = ended.len() >= needed.min(groups_core::EVENTS_MAX / 5);
        if !is_loop {
            let has_successor = |timeout: &HistoryEntry| {
                let silent_from = timeout
                    .at
                    .since_start()
                    .saturating_sub(timeout.event.timeout.unwrap_or_default());
                let is_later_join = |entry: &HistoryEntry| {
                    entry.event.kind == EventKind::Joined && silent_from < entry.at.since_start()
                };
                history.iter().any(is_later_join) && now.since(timeout.at) >= TAKEOVER_TIME
            };
            let timeouts = later
                .iter()
                .filter(|entry| entry.event.kind == EventKind::SessionTimeout);
            ended = timeouts.filter(|timeout| has_successor(timeout)).collect();
        }
        let departures = Failures::of(ended).filter(|departures| now.since(departures.last.at) <= RECENT)?;
        Some(Self {
            waiting,
            departures,
            is_loop,
        })
    }
}

impl Behind {
    /// Returns the time until the retention deletes unread records, if the rates stay as they are.
    pub fn time_until_loss(&self) -> Option<Duration> {
        let left = self.retention?.saturating_sub(self.time_behind?);
        // The oldest unread record ages by this share of the time that passes.
        let share = 1.0 - self.rates.consumed as f64 / self.rates.produced as f64;
        Duration::try_from_secs_f64(left.as_secs_f64() / share).ok()
    }
}

/// Returns a problem for each kind of recent failure, and a crash loop unless one of them explains it.
pub(super) fn of_members(
    history: &[HistoryEntry],
    assignors: &[String],
    mut stuck: Option<Stuck>,
    now: Moment,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for kind in [
        EventKind::DuplicateInstance,
        EventKind::PollTimeout,
        EventKind::SessionTimeout,
        EventKind::AssignorMismatch,
    ] {
        let counts = |entry: &&HistoryEntry| {
            entry.event.kind == kind && now.since(entry.at) <= RECENT && !has_met_dead_holder(history, entry)
        };
        let Some(failures) = Failures::of(history.iter().filter(counts)) else {
            continue;
        };
        let is_explained = |stuck: &mut Stuck| match kind {
            EventKind::AssignorMismatch => false,
            // A consumer that is killed in a loop also times out, so that explains nothing.
            EventKind::SessionTimeout => !stuck.is_loop,
            _ => stuck.waiting.since <= failures.last.at,
        };
        let last = &failures.last.event;
        let is_its_join = |entry: &&HistoryEntry| {
            let is_same = match kind {
                EventKind::DuplicateInstance => entry.event.instance == last.instance,
                _ => entry.event.member == last.member && entry.at <= failures.last.at,
            };
            entry.event.kind == EventKind::Joined && is_same
        };
        problems.push(Problem::Failures {
            join: history.iter().rfind(is_its_join).cloned().map(Box::new),
            assignors: assignors.to_vec(),
            stuck: stuck.take_if(is_explained),
            failures,
        });
    }
    problems.extend(stuck.filter(|stuck| stuck.is_loop).map(Problem::CrashLoop));
    problems
}

/// Returns true if a client was rejected for the instance ID of a member that was already dead. It was that member's successor.
fn has_met_dead_holder(history: &[HistoryEntry], rejection: &HistoryEntry) -> bool {
    let is_holder = |entry: &HistoryEntry| {
        entry.event.kind == EventKind::SessionTimeout
            && entry.event.instance == rejection.event.instance
            && rejection.at <= entry.at
            && entry
                .event
                .timeout
                .is_some_and(|timeout| entry.at.since(rejection.at) < timeout)
    };
    rejection.event.kind == EventKind::DuplicateInstance && history.iter().any(is_holder)
}
