//! Turns the times of unread records into a group's lag in time, and chooses the records to look up.
//!
//! This module must not read a clock or a log.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use host::WallMs;
use ids::{Offset, PartitionId};
use wire::messages::list_record_times::NextRecord;

use super::record_times::{LogPosition, NOT_TRIED};
use crate::sampled::AGE_MAX;

/// A group that has not committed for this long counts as stopped. This is twice the default `auto.commit.interval.ms`.
const STOPPED_AFTER: Duration = Duration::from_secs(10);

/// The offsets of a partition that a group has not consumed.
pub(super) struct Backlog {
    pub partition: PartitionId,
    offsets: Range<Offset>,
    committed_at: WallMs,
    /// The time of the first sample that had this committed offset.
    unmoved_since: WallMs,
    /// The last time at which a lookup was tried, with or without success.
    tried_at: Option<WallMs>,
    /// It may be for an earlier committed offset, because a sample looks up only so many.
    lookup: Option<Lookup>,
}

#[derive(Clone, Copy)]
struct Lookup {
    committed: Offset,
    /// The time of the first unread record, if there is one.
    oldest: Option<WallMs>,
    /// Where to look once the log has that offset. `None` if the first unread record is known for good.
    continues_at: Option<Offset>,
    at: WallMs,
}

/// A group's lag in time, over the partitions of a topic.
#[derive(Clone, Copy, Default)]
pub(super) struct TimeLag {
    /// The largest lag where the group makes progress. It may have caught up since, so this does not grow.
    moving: Duration,
    /// The time of the oldest unread record where the group has stopped. That record ages between samples.
    stopped: Option<WallMs>,
}

impl Backlog {
    /// Creates a backlog from a committed offset to a high watermark.
    pub fn new(partition: PartitionId, offsets: Range<Offset>, committed_at: WallMs, now: WallMs) -> Self {
        Self {
            partition,
            offsets,
            committed_at,
            unmoved_since: now,
            tried_at: None,
            lookup: None,
        }
    }

    /// Takes over what the previous sample knew about the same group and partition.
    pub fn inherit(&mut self, earlier: &Self) {
        if earlier.offsets.start == self.offsets.start {
            self.unmoved_since = earlier.unmoved_since;
        }
        self.tried_at = earlier.tried_at;
        self.lookup = earlier.lookup;
    }

    /// Returns the position to look up, or `None` if a lookup would bring nothing new.
    pub fn position(&self) -> Option<LogPosition> {
        let from = match self.current_lookup() {
            Some(lookup) => lookup.continues_at?,
            None => self.offsets.start,
        };
        if from < self.offsets.end {
            Some((self.partition, from))
        } else {
            None
        }
    }

    /// Records what the leader has found at `from`.
    pub fn on_lookup(&mut self, from: Offset, record: &NextRecord, now: WallMs) {
        if record.error_code != NOT_TRIED {
            self.tried_at = Some(now);
        }
        if record.error_code.is_error() {
            return;
        }
        // A timestamp in the future would hide a stopped group until then, so such a record counts from its first lookup.
        let mut written_at = WallMs(record.timestamp);
        if written_at > now {
            written_at = self
                .current_lookup()
                .and_then(|lookup| lookup.oldest)
                .unwrap_or(now);
        }
        let oldest = if record.timestamp < 0 {
            self.committed_at
        } else if record.is_after_gap {
            // The times of the removed records are lost. The group has missed everything since its last commit.
            self.committed_at.min(written_at)
        } else {
            written_at
        };
        let (oldest, continues_at) = if !record.has_record {
            (None, Some(self.offsets.end))
        } else if record.is_undecided {
            (Some(oldest), Some(from))
        } else {
            (Some(oldest), None)
        };
        self.lookup = Some(Lookup {
            committed: self.offsets.start,
            oldest,
            continues_at,
            at: now,
        });
    }

    fn current_lookup(&self) -> Option<Lookup> {
        self.lookup
            .filter(|lookup| lookup.committed == self.offsets.start)
    }

    /// An idle consumer need not commit, and a paused one may commit the same offset again.
    fn has_stopped(&self, oldest: WallMs, now: WallMs) -> bool {
        let waiting_since = self.committed_at.min(self.unmoved_since).max(oldest);
        elapsed(waiting_since, now) > STOPPED_AFTER
    }
}

/// Returns up to `count_max` positions to look up. Those that were tried longest ago come first, so that all get a turn.
pub(super) fn positions_to_look_up<'a>(
    backlogs: impl Iterator<Item = &'a Backlog>,
    count_max: usize,
) -> Vec<LogPosition> {
    let mut backlogs: Vec<&Backlog> = backlogs.collect();
    backlogs.sort_by_key(|backlog| backlog.tried_at);
    let mut seen = BTreeSet::new();
    let positions = backlogs.into_iter().filter_map(Backlog::position);
    positions
        .filter(|position| seen.insert(*position))
        .take(count_max)
        .collect()
}

impl TimeLag {
    /// Returns the largest lag of the backlogs that have a recent lookup. Returns `None` where that would claim no lag
    /// although some have none.
    pub fn new(backlogs: &[Backlog], now: WallMs) -> Option<Self> {
        let mut lag = Self::default();
        let mut has_record = false;
        let mut has_unknown = false;
        for backlog in backlogs {
            let current = backlog.current_lookup();
            let recent = backlog.lookup.filter(|lookup| elapsed(lookup.at, now) <= AGE_MAX);
            let lookup = current.or(recent);
            let Some((oldest, at)) = lookup.and_then(|lookup| Some((lookup.oldest?, lookup.at))) else {
                has_unknown |= backlog.position().is_some();
                continue;
            };
            has_record = true;
            if current.is_some() && backlog.has_stopped(oldest, now) {
                lag.stopped = Some(lag.stopped.map_or(oldest, |other| other.min(oldest)));
            } else {
                let measured_at = if current.is_some() { now } else { at };
                lag.moving = lag.moving.max(elapsed(oldest, measured_at));
            }
        }
        if has_record || !has_unknown {
            Some(lag)
        } else {
            None
        }
    }

    /// Returns the lag at the time of a scrape.
    pub fn at(self, now: WallMs) -> Duration {
        let stopped = self.stopped.map(|oldest| elapsed(oldest, now));
        stopped.unwrap_or_default().max(self.moving)
    }
}

/// Returns zero if `from` is in the future, as it is after the clock was set back.
fn elapsed(from: WallMs, to: WallMs) -> Duration {
    Duration::from_millis(u64::try_from(to.0.saturating_sub(from.0)).unwrap_or(0))
}

#[cfg(test)]
mod tests;
