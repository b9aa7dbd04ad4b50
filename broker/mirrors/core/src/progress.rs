//! The progress of a partition: how far behind it is, and why it retries.

use std::time::Duration;

use ids::{Moment, Offset};

use crate::problem::Problem;
use crate::step::SourceOffsets;

const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// What a partition's leader knows about the source.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// `None` until this leader has reached the source.
    pub source: Option<SourceOffsets>,
    /// The log has every record that the source had at this time, in ms since 1970. Until the partition has caught up
    /// once, this is the timestamp of its last record.
    pub synced_until_ms: Option<i64>,
    /// The last failure, and the time of the first one since the last success.
    pub problem: Option<(Problem, Moment)>,
    failures: u32,
    retry_at: Moment,
}

impl Progress {
    /// Returns the number of offsets that are committed at the source but not here.
    #[must_use]
    pub fn lag(&self, high_watermark: Offset) -> Option<u64> {
        let missing =
            |source: SourceOffsets| source.high_watermark.0 - high_watermark.max(source.log_start).0;
        self.source
            .map(|source| u64::try_from(missing(source)).unwrap_or(0))
    }

    /// Returns the time for which the log may lack records.
    #[must_use]
    pub fn lag_time(&self, now_ms: i64) -> Option<Duration> {
        let lag_ms = now_ms.saturating_sub(self.synced_until_ms?);
        Some(Duration::from_millis(u64::try_from(lag_ms).unwrap_or(0)))
    }

    pub(crate) fn is_backing_off(&self, now: Moment) -> bool {
        now < self.retry_at
    }

    pub(crate) fn on_failure(&mut self, problem: Problem, now: Moment) {
        let since = self.problem.take().map_or(now, |(_, since)| since);
        self.problem = Some((problem, since));
        self.retry_at = now.after(BACKOFF_MAX.min(BACKOFF_MIN * (1 << self.failures.min(8))));
        self.failures = self.failures.saturating_add(1);
    }

    pub(crate) fn on_success(&mut self) {
        self.problem = None;
        self.failures = 0;
    }

    /// A new leader of the source may report a high watermark that is too low.
    pub(crate) fn on_source_offsets(&mut self, offsets: SourceOffsets) {
        let known = self.source.map_or(Offset::ZERO, |source| source.high_watermark);
        self.source = Some(SourceOffsets {
            high_watermark: known.max(offsets.high_watermark),
            ..offsets
        });
    }

    /// A record's timestamp may be absent or in the future.
    pub(crate) fn on_synced_until(&mut self, time_ms: i64, now_ms: i64) {
        self.synced_until_ms = self
            .synced_until_ms
            .max((time_ms >= 0).then_some(time_ms.min(now_ms)));
    }
}
