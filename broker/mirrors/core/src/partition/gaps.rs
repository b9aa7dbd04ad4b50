//! Decides whether a gap in the source's offsets may have had a tombstone or a transaction marker that matters here.
//!
//! Compaction first removes the records that a tombstone or a marker ends, and the tombstone or marker itself
//! `delete.retention.ms` later. The mirror can thus miss one only if that much time has passed both since it was written
//! and since the mirror fetched those records.

use std::time::Duration;

use ids::{Moment, Offset};
use local_log::LogBounds;
use wire::batch::BatchHeader;

/// The time for which the source's `delete.retention.ms` is not requested again.
const RETENTION_MAX_AGE: Duration = Duration::from_secs(5);

/// The first offset that a response may lack, and the time of that response in ms since 1970.
#[derive(Clone, Copy, Debug)]
pub(super) struct Gap {
    pub offset: Offset,
    pub found_ms: i64,
}

/// What a gap may have had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Risk {
    None,
    Tombstone,
    /// The marker of the transaction that is open at this offset.
    Marker(Offset),
    /// The risk depends on the source's `delete.retention.ms`.
    NeedsRetention,
    /// The open transactions are known only once the local log is committed.
    NeedsCommit,
}

/// The times that one leader knows of, in ms since 1970.
#[derive(Debug)]
pub(super) struct GapWatch {
    /// The records beyond the local log were written later, or the local records were fetched later.
    behind_since: LowerBound,
    /// The records of open transactions were fetched later.
    open_since: LowerBound,
    /// It is applied once the leader knows the time.
    copy_started_ms: Option<i64>,
    /// The request in flight was sent later. Its response may be nearly as old, if this process was paused.
    requested_ms: i64,
    last_response: Option<(Moment, i64)>,
    /// No local record is at or above the source's log start offset, so none can be outdated.
    is_empty: bool,
    retention: Option<(Duration, Moment)>,
}

/// A time that rises when an offset is reached.
#[derive(Debug)]
struct LowerBound {
    ms: i64,
    next: Option<(Offset, i64)>,
}

impl LowerBound {
    fn raise(&mut self, ms: i64) {
        self.ms = self.ms.max(ms);
    }

    fn raise_at(&mut self, offset: Offset, ms: i64) {
        self.next.get_or_insert((offset, ms));
    }

    fn on_reached(&mut self, reached: Offset) {
        if let Some((_, ms)) = self.next.take_if(|(offset, _)| *offset <= reached) {
            self.raise(ms);
        }
    }
}

impl GapWatch {
    /// Creates the state of a new leader.
    pub fn new(copy_started_ms: Option<i64>) -> Self {
        Self {
            behind_since: LowerBound { ms: 0, next: None },
            open_since: LowerBound { ms: 0, next: None },
            copy_started_ms,
            requested_ms: 0,
            last_response: None,
            is_empty: false,
            retention: None,
        }
    }

    /// Applies the last local batch, if the source still has its offsets.
    pub fn on_located(&mut self, last: Option<&BatchHeader>, now: (Moment, i64)) {
        let now_ms = self.advance_clock(now);
        self.is_empty = last.is_none();
        // A time in the future comes from another clock, and says nothing.
        let known = [self.copy_started_ms, last.map(|header| header.max_timestamp)];
        for ms in known.into_iter().flatten().filter(|ms| *ms <= now_ms) {
            self.behind_since.raise(ms);
        }
    }

    /// Returns a time that does not go back with the wall clock.
    fn advance_clock(&mut self, (now, wall_ms): (Moment, i64)) -> i64 {
        let mut now_ms = wall_ms;
        if let Some((then, then_ms)) = self.last_response {
            let elapsed_ms = i64::try_from(now.since(then).as_millis()).unwrap_or(i64::MAX);
            now_ms = now_ms.max(then_ms.saturating_add(elapsed_ms));
        }
        self.last_response = Some((now, now_ms));
        now_ms
    }

    /// Applies a response to a fetch at `offset`, and returns the first gap in it that needs a check.
    pub fn on_response(
        &mut self,
        offset: Offset,
        headers: &[BatchHeader],
        source_end: Offset,
        now: (Moment, i64),
    ) -> Option<Gap> {
        let requested_ms = self.requested_ms;
        let now_ms = self.advance_clock(now);
        self.behind_since.on_reached(offset);
        self.behind_since.raise_at(source_end, requested_ms);
        self.open_since.raise_at(offset, requested_ms);
        if self.is_empty {
            self.behind_since.raise(requested_ms);
            self.is_empty = headers.is_empty();
            return None;
        }
        Some(Gap {
            offset: first_gap(offset, headers)?,
            found_ms: now_ms,
        })
    }

    /// Records that a step begins, and that the transactions below this local offset have ended.
    pub fn on_step(&mut self, last_stable: Offset) {
        self.requested_ms = self.last_response.map_or(0, |(_, ms)| ms);
        self.open_since.on_reached(last_stable);
    }

    /// Records the source's `delete.retention.ms`.
    pub fn on_retention(&mut self, retention: Duration, now: Moment) {
        self.retention = Some((retention, now));
    }

    /// Returns what the gap may have had.
    pub fn risk(&self, gap: Gap, local: LogBounds, now: Moment) -> Risk {
        let known = self
            .retention
            .filter(|(_, read_at)| now.since(*read_at) < RETENTION_MAX_AGE);
        let Some((retention, _)) = known else {
            return Risk::NeedsRetention;
        };
        // The other half allows for clocks that differ, and for a deposed leader that seemed to have no more records.
        let safe_ms = i64::try_from((retention / 2).as_millis()).unwrap_or(i64::MAX);
        let is_safe = |since: &LowerBound| gap.found_ms.saturating_sub(since.ms) < safe_ms;
        if is_safe(&self.behind_since) {
            Risk::None
        } else if is_safe(&self.open_since) {
            Risk::Tombstone
        } else if local.high_watermark < local.log_end {
            Risk::NeedsCommit
        } else if local.last_stable < local.log_end {
            Risk::Marker(local.last_stable)
        } else {
            Risk::Tombstone
        }
    }
}

/// The header of a compacted batch does not tell which of its records are gone.
fn first_gap(mut expected: Offset, headers: &[BatchHeader]) -> Option<Offset> {
    for header in headers {
        if expected.0 < header.base_offset || header.record_count <= header.last_offset_delta {
            return Some(expected);
        }
        expected = Offset(header.last_offset().saturating_add(1));
    }
    None
}
