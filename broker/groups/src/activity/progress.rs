//! Follows a group's offsets in one topic, and tells whether the group keeps up.
//!
//! This module must not read a clock or a log.

use std::collections::VecDeque;
use std::time::Duration;

use ids::{Moment, Offset, PartitionIndex};

/// The least time between two points.
const POINT_INTERVAL: Duration = Duration::from_secs(9);
const POINTS_MAX: usize = 16;
/// The points from which the current rates are computed.
const RECENT_POINTS: usize = 3;
/// A lag of what is produced in this time is normal: consumers commit every 5 s, and samples are as far apart.
const NORMAL_LAG: Duration = Duration::from_secs(15);
/// A change of the lag by less than what is produced in this time is noise.
const NOISE: Duration = Duration::from_secs(5);
/// The time without a commit after which a group has stalled. Kafka Streams commits every 30 s.
pub(super) const STALLED_AFTER: Duration = Duration::from_secs(40);

/// Whether a group keeps up with a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trend {
    /// There are too few samples.
    Unknown,
    KeepingUp,
    CatchingUp,
    /// It is behind by a lag that does not change.
    Steady,
    FallingBehind,
    /// It has members and unread records, and commits nothing.
    Stalled,
    /// It has unread records, no members, and no recent commit.
    Stopped,
}

impl Trend {
    /// Returns the stable name in the JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::KeepingUp => "keeping-up",
            Self::CatchingUp => "catching-up",
            Self::Steady => "steady",
            Self::FallingBehind => "falling-behind",
            Self::Stalled => "stalled",
            Self::Stopped => "stopped",
        }
    }
}

/// By how many offsets a topic and a group have advanced in some time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rates {
    pub window: Duration,
    pub produced: i64,
    pub consumed: i64,
}

impl Rates {
    fn growth(self) -> i64 {
        self.produced.saturating_sub(self.consumed)
    }

    /// Returns the number of records that are produced in this time.
    fn produced_in(self, time: Duration) -> f64 {
        self.produced as f64 * time.div_duration_f64(self.window.max(POINT_INTERVAL))
    }
}

/// What a group is doing at the time of a sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Empty,
    Rebalancing,
    Consuming,
}

/// One partition in a sample.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub index: PartitionIndex,
    pub committed: Option<Offset>,
    pub end: Offset,
}

/// A partition, and the time since which it has had unread records at one offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct PartitionProgress {
    pub position: Position,
    /// Without a committed offset, this is where the unread records are known to begin.
    pub next: Offset,
    pub waiting_since: Option<Moment>,
    /// True if records have arrived since the sample before that time.
    pub has_grown: bool,
}

/// The totals at one time.
#[derive(Clone, Copy, Debug, Default)]
struct Point {
    at: Moment,
    produced: i64,
    consumed: i64,
}

impl Point {
    /// Adds a partition's progress since the previous sample.
    fn add(&mut self, before: &PartitionProgress, position: Position) {
        let produced = position.end.0 - before.position.end.0;
        self.produced = self.produced.saturating_add(produced.max(0));
        if let Some(committed) = position.committed {
            let consumed = committed.min(position.end).0 - before.next.min(before.position.end).0;
            self.consumed = self.consumed.saturating_add(consumed.max(0));
        }
    }

    fn since(self, earlier: Self) -> Rates {
        Rates {
            window: self.at.since(earlier.at),
            produced: self.produced.saturating_sub(earlier.produced),
            consumed: self.consumed.saturating_sub(earlier.consumed),
        }
    }
}

/// A group's progress in one topic.
#[derive(Debug, Default)]
pub(super) struct TopicProgress {
    /// In order of their index.
    pub partitions: Vec<PartitionProgress>,
    /// Samples in which the group had just committed, or had no lag. Between commits, even a fast group's lag grows.
    points: VecDeque<Point>,
    latest: Point,
    previous: Point,
    /// The last sample with a commit, without a lag or without members.
    advanced: Point,
    /// The longest wait for a commit that the group has ended by itself.
    commit_interval: Duration,
    phase: Phase,
    has_offsets: bool,
}

impl TopicProgress {
    /// Starts without samples, for a group that is expected to commit at this interval.
    pub fn new(commit_interval: Duration) -> Self {
        Self {
            commit_interval,
            ..Self::default()
        }
    }

    /// Adds a sample of all partitions, in order of their index.
    pub fn sample(&mut self, positions: &[Position], phase: Phase, now: Moment) {
        // What the group did before it stopped or was reset says nothing about its pace now.
        let mut should_reset =
            self.partitions.is_empty() || phase != self.phase || phase == Phase::Rebalancing;
        let had_offsets = self.has_offsets;
        self.has_offsets = positions.iter().any(|position| position.committed.is_some());
        self.phase = phase;
        self.previous = self.latest;
        self.latest.at = now;
        let mut has_committed = false;
        let mut partitions = Vec::with_capacity(positions.len());
        for (index, position) in positions.iter().enumerate() {
            let before = self.partitions.get(index).copied();
            if let Some(before) = before.filter(|before| self.counts(before)) {
                should_reset |= position.committed < before.position.committed;
                has_committed |= position.committed > before.position.committed;
                self.latest.add(&before, *position);
            }
            partitions.push(PartitionProgress::follow(
                before.as_ref(),
                *position,
                self.has_offsets,
                now,
            ));
        }
        self.partitions = partitions;
        // The first commit counts from offset 0, which is of use only if the group is too slow even so.
        should_reset |= has_committed && !had_offsets && self.latest.since(self.advanced).growth() <= 0;
        if should_reset {
            self.points.clear();
        } else if has_committed {
            // One long wait must not hide the stalls of the following hours.
            self.commit_interval = (self.commit_interval / 8 * 7).max(now.since(self.advanced.at));
        }
        if should_reset || has_committed || (self.has_offsets && self.lag() == 0) {
            self.advanced = self.latest;
            self.add_point();
        }
    }

    /// A group without members may read only some partitions.
    fn counts(&self, partition: &PartitionProgress) -> bool {
        partition.position.committed.is_some() || self.phase != Phase::Empty
    }

    fn add_point(&mut self) {
        let last = self.points.back();
        if last.is_some_and(|last| self.latest.at.since(last.at) < POINT_INTERVAL) {
            return;
        }
        // Only a group that is behind needs the long view, which takes most of the memory.
        let kept = if self.trend().0 == Trend::KeepingUp {
            RECENT_POINTS
        } else {
            POINTS_MAX
        };
        self.points.drain(..(self.points.len() + 1).saturating_sub(kept));
        self.points.push_back(self.latest);
        self.points.shrink_to_fit();
    }

    /// Returns the number of records that are known to be unread.
    pub fn lag(&self) -> i64 {
        let counted = self.partitions.iter().filter(|partition| self.counts(partition));
        let lags = counted.map(|partition| (partition.position.end.0 - partition.next.0).max(0));
        lags.fold(0, i64::saturating_add)
    }

    /// Returns the trend, and the rates on which it rests.
    pub fn trend(&self) -> (Trend, Rates) {
        // Such a group may keep its offsets elsewhere.
        if !self.has_offsets {
            return (Trend::Unknown, Rates::default());
        }
        let idle = self.latest.since(self.advanced);
        if idle.window >= STALLED_AFTER.max(self.commit_interval * 2) {
            let trend = if self.phase == Phase::Empty {
                Trend::Stopped
            } else {
                Trend::Stalled
            };
            return (trend, idle);
        }
        let count = self.points.len();
        let recent = self.between(count.saturating_sub(RECENT_POINTS), count.saturating_sub(1));
        let lag = self.lag() as f64;
        // Without members, a single commit is a reset of the offsets.
        let points_min = if self.phase == Phase::Empty {
            RECENT_POINTS
        } else {
            2
        };
        // The lag at the last commit, which is independent of the interval between commits.
        let committed_lag = lag - idle.produced as f64;
        let trend = if lag == 0.0 || (count >= 2 && committed_lag <= recent.produced_in(NORMAL_LAG)) {
            Trend::KeepingUp
        } else if self.has_grown_in_one_interval()
            || (count >= RECENT_POINTS && self.has_grown_since(count - RECENT_POINTS))
        {
            Trend::FallingBehind
        } else if count >= RECENT_POINTS && recent.growth() >= 0 && self.has_grown_since(0) {
            return (Trend::FallingBehind, self.between(0, count - 1));
        } else if count >= points_min && -recent.growth() as f64 > recent.produced_in(NOISE) {
            Trend::CatchingUp
        } else if count >= RECENT_POINTS {
            Trend::Steady
        } else {
            Trend::Unknown
        };
        (trend, recent)
    }

    /// Returns true if one long interval between commits shows as much as several short ones, because the writes go on.
    fn has_grown_in_one_interval(&self) -> bool {
        let count = self.points.len();
        let last = self.between(count.saturating_sub(2), count.saturating_sub(1));
        let now = self.latest.since(self.previous);
        let is_still_outrun =
            now.produced as f64 * last.window.div_duration_f64(now.window) > last.consumed as f64;
        last.window >= 2 * POINT_INTERVAL
            && last.growth() as f64 >= last.produced_in(NOISE)
            && is_still_outrun
    }

    /// Returns true if the lag has grown in both halves of the time since this point, so that one burst is no trend.
    fn has_grown_since(&self, first: usize) -> bool {
        let last = self.points.len() - 1;
        let middle = first.midpoint(last);
        let whole = self.between(first, last);
        self.between(first, middle).growth() > 0
            && self.between(middle, last).growth() > 0
            && whole.growth() as f64 >= whole.produced_in(NOISE)
    }

    fn between(&self, first: usize, last: usize) -> Rates {
        let points = self.points.get(first).zip(self.points.get(last));
        points.map(|(first, last)| last.since(*first)).unwrap_or_default()
    }
}

impl PartitionProgress {
    fn follow(before: Option<&Self>, position: Position, has_offsets: bool, now: Moment) -> Self {
        let uncommitted = before.filter(|before| before.position.committed.is_none());
        let next = match (position.committed, uncommitted) {
            (Some(committed), _) => committed,
            (None, _) if !has_offsets => Offset(0),
            // A consumer that starts at the end commits nothing in a partition until that gets a record.
            (None, Some(before)) if before.next > Offset(0) || before.waiting_since.is_none() => before.next,
            (None, _) => position.end,
        };
        let unmoved = before.filter(|before| before.next == next);
        let mut waiting_since = None;
        if next < position.end {
            waiting_since = Some(unmoved.and_then(|before| before.waiting_since).unwrap_or(now));
        }
        Self {
            position,
            next,
            waiting_since,
            has_grown: unmoved.is_some_and(|before| before.has_grown || before.position.end < position.end),
        }
    }
}
