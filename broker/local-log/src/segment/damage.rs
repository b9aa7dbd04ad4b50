//! What is known to be wrong with the files of one segment.
//!
//! Any reader may suspect a segment. Only a scan of the whole segment locates the damage, or clears the suspicion.

use std::ops::Range;

use ids::Offset;

use super::Segment;
use super::scan::ScanError;
use crate::errors::LogFault;

/// Bytes of a segment that are not the batches that were written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DamagedRange {
    pub positions: Range<u32>,
    /// From the end of the intact batch before them to the start of the next one.
    pub offsets: Range<Offset>,
}

/// The effect of damage on readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// An offset or time index is wrong. Lookups notice that, and take longer.
    SlowLookups,
    /// Some reads fail.
    FailedReads,
}

/// The damage of a segment.
#[derive(Clone, Debug)]
pub(crate) struct SegmentDamage {
    pub harm: Harm,
    /// The first thing that was noticed.
    pub reason: String,
    /// Lowest first.
    pub ranges: Vec<DamagedRange>,
    /// False if something was noticed since the last scan.
    pub is_located: bool,
}

impl SegmentDamage {
    pub(crate) fn suspected(harm: Harm, reason: String) -> SegmentDamage {
        SegmentDamage {
            harm,
            reason,
            ranges: Vec::new(),
            is_located: false,
        }
    }

    /// Returns what may remain after a truncation to `size`. The next scan shows whether anything does.
    pub(super) fn up_to(mut self, size: u32) -> Option<Box<SegmentDamage>> {
        self.ranges.retain(|range| range.positions.end <= size);
        self.is_located = false;
        (size > 0).then(|| Box::new(self))
    }
}

impl Segment {
    pub(crate) fn damage(&self) -> Option<SegmentDamage> {
        self.damage.lock().as_deref().cloned()
    }

    pub(crate) fn set_damage(&self, damage: Option<SegmentDamage>) {
        *self.damage.lock() = damage.map(Box::new);
    }

    pub(crate) fn damaged_range_of(&self, offset: Offset) -> Option<DamagedRange> {
        let mut ranges = self.damage()?.ranges.into_iter();
        ranges.find(|range| range.offsets.contains(&offset))
    }

    /// Records that a read has failed. Returns true if that is news.
    pub(crate) fn suspect(&self, fault: &LogFault) -> bool {
        let mut damage = self.damage.lock();
        let Some(known) = &mut *damage else {
            *damage = Some(Box::new(SegmentDamage::suspected(
                Harm::FailedReads,
                fault.to_string(),
            )));
            return true;
        };
        if let LogFault::Corrupt { path, position, .. } = fault
            && path == self.log.path()
            && (known.ranges.iter()).any(|range| range.positions.contains(&(*position as u32)))
        {
            return false;
        }
        let is_news = known.is_located || known.harm < Harm::FailedReads;
        known.harm = Harm::FailedReads;
        known.is_located = false;
        is_news
    }

    /// Returns the positions between the damaged ranges around `offset`, and the offset at which they start.
    ///
    /// # Errors
    /// `Corrupt` if the offset is in a damaged range.
    pub(super) fn intact_around(&self, offset: Offset, size: u32) -> Result<(Range<u32>, Offset), ScanError> {
        let mut positions = 0..size;
        let mut start = self.base;
        let Some(damage) = &*self.damage.lock() else {
            return Ok((positions, start));
        };
        for range in damage.ranges.iter().filter(|range| range.positions.start < size) {
            if offset.max(self.base) < range.offsets.start {
                positions.end = range.positions.start;
                break;
            }
            if offset < range.offsets.end {
                return Err(ScanError::Corrupt {
                    path: self.log.path().to_owned(),
                    position: range.positions.start.into(),
                    reason: format!(
                        "the offsets {} to {} cannot be read",
                        range.offsets.start,
                        range.offsets.end.0 - 1
                    ),
                });
            }
            positions.start = range.positions.end.min(size);
            start = range.offsets.end;
        }
        Ok((positions, start))
    }
}
