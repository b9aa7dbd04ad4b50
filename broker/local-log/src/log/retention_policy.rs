//! Selects the segments that retention deletes (L-30, L-31). Readers also use it to preview the effect of other limits.

use std::sync::Arc;

use host::WallMs;

use super::view::{LogBounds, ReadView};
use crate::errors::LogFault;
use crate::segment::Segment;
use ids::Offset;

/// The reason why a segment is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "SegmentDeletionReason")]
pub enum DeletionReason {
    /// All its records are below the log start offset.
    LogStart,
    /// The log still has at least `retention.bytes` without this segment.
    Size,
    /// Its newest record is older than `retention.ms`.
    Age,
    /// The object store has its records, and it is past `local.retention.ms` or `local.retention.bytes`.
    LocalRetention,
}

/// The retention limits of a log. `None` is unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionLimits {
    /// `retention.bytes`.
    pub bytes: Option<u64>,
    /// `retention.ms`.
    pub ms: Option<u64>,
}

impl ReadView {
    /// Returns the number of bytes that these limits would delete now.
    ///
    /// # Errors
    /// I/O errors.
    pub fn expiring_bytes(&self, limits: RetentionLimits, now: WallMs) -> Result<u64, LogFault> {
        let _no_renames = self.shared.rename_lock.lock();
        let snapshot = self.current.load();
        let count = deletable_segments(&snapshot.segments, snapshot.bounds, limits, now)?.len();
        Ok(snapshot.segments[..count]
            .iter()
            .map(|segment| u64::from(segment.size()))
            .sum())
    }
}

/// Returns one reason for each of the oldest segments to delete: first by log start offset, then by size, then by age.
pub(super) fn deletable_segments(
    segments: &[Arc<Segment>],
    bounds: LogBounds,
    limits: RetentionLimits,
    now: WallMs,
) -> Result<Vec<DeletionReason>, LogFault> {
    let end_of =
        |index: usize| -> Offset { segments.get(index + 1).map_or(bounds.log_end, |next| next.base) };
    // A candidate is fully committed, and is not the empty active segment.
    let candidate = |index: usize| {
        let segment = segments.get(index)?;
        let is_empty_last = index + 1 == segments.len() && segment.size() == 0;
        (end_of(index) <= bounds.high_watermark && !is_empty_last).then_some(segment)
    };
    let mut reasons = Vec::new();
    // This includes the active segment once all its records are deleted, because it may be what fills the disk.
    while candidate(reasons.len()).is_some() && end_of(reasons.len()) <= bounds.log_start {
        reasons.push(DeletionReason::LogStart);
    }
    if let Some(limit) = limits.bytes {
        let mut remaining: u64 = segments[reasons.len()..]
            .iter()
            .map(|segment| u64::from(segment.size()))
            .sum();
        while let Some(segment) = candidate(reasons.len())
            && let Some(rest) = remaining
                .checked_sub(segment.size().into())
                .filter(|rest| *rest >= limit)
        {
            remaining = rest;
            reasons.push(DeletionReason::Size);
        }
    }
    if let Some(limit_ms) = limits.ms.map(|ms| i64::try_from(ms).unwrap_or(i64::MAX)) {
        while let Some(segment) = candidate(reasons.len())
            && segment.is_older_than(limit_ms, now)?
        {
            reasons.push(DeletionReason::Age);
        }
    }
    Ok(reasons)
}
