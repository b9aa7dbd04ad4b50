//! The segments of one repair, and the records that it needs from elsewhere.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::Offset;
use wire::batch::{Batch, Batches};

use super::local_copy;
use crate::cleaner::Target;
use crate::log::view::{LogSnapshot, ReadView};
use crate::segment::{DamagedRange, Expectation};

/// Offsets whose records a repair must be given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingRange {
    pub offsets: Range<Offset>,
    /// The records below this offset were deleted on purpose.
    pub needed_from: Offset,
    /// The size that their batches had here, if that is known.
    pub size_bytes: Option<u64>,
}

/// A repair of consecutive closed segments.
#[derive(Debug)]
pub struct SegmentRepair {
    pub(super) view: ReadView,
    pub(super) snapshot: Arc<LogSnapshot>,
    pub(super) indexes: Range<usize>,
    pub(super) target: Target,
    /// The segments whose intact batches are kept, with their damaged ranges.
    pub(super) kept: Vec<(usize, Vec<DamagedRange>)>,
    /// The batches of the damaged ranges that needed no other replica, in order.
    pub(super) restored: Vec<Batch>,
    missing: Vec<MissingRange>,
}

impl SegmentRepair {
    pub(super) fn of_segments(
        view: ReadView,
        snapshot: Arc<LogSnapshot>,
        indexes: Range<usize>,
        target: Target,
    ) -> Self {
        let ranges_of = |index: usize| {
            snapshot.segments[index]
                .damage()
                .map_or_default(|damage| damage.ranges)
        };
        SegmentRepair {
            kept: indexes.clone().map(|index| (index, ranges_of(index))).collect(),
            restored: Vec::new(),
            missing: Vec::new(),
            view,
            snapshot,
            indexes,
            target,
        }
    }

    pub(super) fn of_whole_log(
        view: ReadView,
        snapshot: Arc<LogSnapshot>,
        count: usize,
        target: Target,
    ) -> Self {
        let mut repair = SegmentRepair::of_segments(view, snapshot, 0..count, target);
        repair.kept.clear();
        repair.add_missing(repair.offsets(), None);
        repair
    }

    /// Returns the offsets of its segments.
    pub fn offsets(&self) -> Range<Offset> {
        self.snapshot.segments[self.indexes.start].base..self.snapshot.segment_end(self.indexes.end - 1)
    }

    /// Returns true if the log is compacted, so that the batches of intact replicas may differ.
    pub fn is_compacted(&self) -> bool {
        self.target.config.cleanup.compacts()
    }

    /// Returns true if the log has changed so that the repair must start again.
    pub fn is_cancelled(&self) -> bool {
        self.target.cancel_token.is_cancelled()
    }

    /// Restores what it can from this disk, and lists the rest. Call it once; it blocks on the disk.
    pub fn find_missing(&mut self) {
        let snapshot = Arc::clone(&self.snapshot);
        for (index, ranges) in self.kept.clone() {
            for range in ranges {
                match local_copy::restore(&snapshot.segments[index], &range, snapshot.expectation(index)) {
                    Some(batches) => self.restored.extend(batches),
                    None => self.add_missing(range.offsets, Some(range.positions.len() as u64)),
                }
            }
        }
        for gap in snapshot.gaps.as_deref().unwrap_or_default() {
            if gap.is_filled_by_repair_of(&self.offsets()) {
                self.add_missing(gap.offsets.clone(), None);
            }
        }
    }

    /// Returns the ranges that [`Self::find_missing`] has listed, lowest first.
    pub fn missing(&self) -> &[MissingRange] {
        &self.missing
    }

    /// Returns the first of another replica's `batches` that belong into `range` from the offset `from` on. A batch with this log's
    /// leader epoch for its offsets has the same records, however far that replica has diverged since.
    pub fn matching_batches(&self, batches: &Bytes, range: &MissingRange, from: Offset) -> Vec<Batch> {
        let expectation = Expectation {
            end: range.offsets.end,
            epochs: &self.snapshot.epochs,
        };
        // The batch with the log start offset may begin before it.
        let mut next = if from == range.needed_from {
            range.offsets.start
        } else {
            from
        };
        let mut matching = Vec::new();
        for batch in Batches::new(batches.clone()).map_while(Result::ok) {
            if batch.header.last_offset() < from.0 {
                continue;
            }
            if expectation.check(&batch.header, next).is_err() || batch.check().is_err() {
                break;
            }
            next = Offset(batch.header.last_offset()).next();
            matching.push(batch);
        }
        matching
    }

    /// Adds a range, and merges it with those that it overlaps.
    fn add_missing(&mut self, mut offsets: Range<Offset>, mut size_bytes: Option<u64>) {
        let overlaps =
            |other: &mut MissingRange| other.offsets.start < offsets.end && offsets.start < other.offsets.end;
        for other in Vec::from_iter(self.missing.extract_if(.., overlaps)) {
            size_bytes = if other.offsets == offsets {
                other.size_bytes
            } else {
                None
            };
            offsets = offsets.start.min(other.offsets.start)..offsets.end.max(other.offsets.end);
        }
        let needed_from = offsets.start.max(self.snapshot.bounds.log_start);
        if needed_from != offsets.start {
            size_bytes = None;
        }
        if needed_from < offsets.end {
            self.missing.push(MissingRange {
                size_bytes,
                offsets,
                needed_from,
            });
            self.missing.sort_by_key(|range| range.offsets.start);
        }
    }
}
