//! What is known to be wrong with the files of one segment.

use std::ops::Range;

use ids::Offset;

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
