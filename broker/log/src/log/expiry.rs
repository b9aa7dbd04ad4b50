//! Which segments retention lets go (L-30, L-31). The log deletes by it, and a reader asks what other limits would delete.

use std::sync::Arc;

use host::WallMs;

use super::view::{Bounds, ReadView};
use crate::errors::LogFault;
use crate::segment::Segment;
use ids::Offset;

/// Why a segment may go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetentionRule {
    /// All its records are below the log start.
    LogStart,
    /// The log is larger than `retention.bytes` without it.
    Size,
    /// Its newest record is older than `retention.ms`.
    Age,
}

/// `None` is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// `retention.bytes`.
    pub bytes: Option<u64>,
    /// `retention.ms`.
    pub ms: Option<u64>,
}

impl ReadView {
    /// How many bytes these limits would delete now.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn expiring_bytes(&self, limits: Retention, now: WallMs) -> Result<u64, LogFault> {
        let _no_renames = self.renaming.lock();
        let seen = self.current.load();
        let count = deletable(&seen.segments, seen.bounds, limits, now)?.len();
        Ok(seen.segments[..count].iter().map(|it| u64::from(it.size())).sum())
    }
}

/// The rules by which the oldest segments go, one per segment: all by log start, then by size, then by age.
pub(super) fn deletable(
    segments: &[Arc<Segment>],
    bounds: Bounds,
    limits: Retention,
    now: WallMs,
) -> Result<Vec<RetentionRule>, LogFault> {
    let end_of =
        |place: usize| -> Offset { segments.get(place + 1).map_or(bounds.log_end, |next| next.base) };
    // Everything in it is committed, and it is not the empty last one.
    let may_go = |place: usize| {
        let segment = segments.get(place)?;
        let is_empty_last = place + 1 == segments.len() && segment.size() == 0;
        (end_of(place) <= bounds.high_watermark && !is_empty_last).then_some(segment)
    };
    let mut rules = Vec::new();
    // The one that is written, too, once everything in it is deleted: it may be what fills the disk.
    while may_go(rules.len()).is_some() && end_of(rules.len()) <= bounds.log_start {
        rules.push(RetentionRule::LogStart);
    }
    if let Some(limit) = limits.bytes {
        let mut left: u64 = segments[rules.len()..]
            .iter()
            .map(|it| u64::from(it.size()))
            .sum();
        while let Some(segment) = may_go(rules.len())
            && let Some(rest) = left
                .checked_sub(segment.size().into())
                .filter(|rest| limit <= *rest)
        {
            left = rest;
            rules.push(RetentionRule::Size);
        }
    }
    if let Some(limit_ms) = limits.ms.map(|ms| i64::try_from(ms).unwrap_or(i64::MAX)) {
        while let Some(segment) = may_go(rules.len())
            && limit_ms < now.0.saturating_sub(segment.last_time()?)
        {
            rules.push(RetentionRule::Age);
        }
    }
    Ok(rules)
}
