//! Repairs a log by writing its damaged segments again, from their intact batches and copies of the others.
//!
//! ```text
//! SegmentScan      locates the damage                        any thread
//! start_repair     closes the segments, and returns a job    the owner
//! SegmentRewrite   writes and verifies `.cleaned` files      any thread
//! finish_repair    swaps them in, as compaction does         the owner
//! ```
//! The old files stay until the swap, so a repair that fails changes nothing. This module must not know where copies come from.

mod job;
mod local_copy;
mod rewrite;
mod scan;
mod sidecars;

use std::ops::Range;
use std::sync::Arc;

use host::WallMs;
use ids::Offset;

pub use self::job::{MissingRange, SegmentRepair};
pub use self::rewrite::SegmentRewrite;
pub use self::scan::SegmentScan;
pub use self::sidecars::Sidecar;
use super::replace::ReplacedFiles;
use super::view::ReadView;
use super::{DirState, Log};
use crate::cleaner::{SegmentReplacement, Target};
use crate::errors::{CleaningError, LogFault};

/// The segments that a repair replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepairScope {
    /// Those with these offsets. Their intact batches are kept.
    Segments(Range<Offset>),
    /// All durable ones, which must include the offsets below this one. Every batch is copied.
    WholeLog(Offset),
}

/// The result of [`Log::start_repair`].
#[derive(Debug)]
pub enum RepairStart {
    Started(Box<SegmentRepair>),
    /// The log, or its checkpointed offsets, must be made durable first.
    NeedsSync,
    /// A compaction pass has yet to end, or the log has changed.
    NotNow,
    /// The log's directory has disappeared.
    NoDirectory,
}

impl ReadView {
    /// Returns the offsets of the certain gaps, and then those of the damaged segments.
    pub fn repair_targets(&self) -> Vec<Range<Offset>> {
        let snapshot = self.current.load();
        let gaps = snapshot.gaps.as_deref().unwrap_or_default().iter();
        let gaps = gaps.filter(|gap| gap.is_certain).map(|gap| gap.offsets.clone());
        let damaged = self.damaged_segments().into_iter();
        gaps.chain(damaged.map(|segment| segment.offsets)).collect()
    }

    /// Returns true if a damaged range has this offset and the one before it.
    pub fn is_inside_damage(&self, offset: Offset) -> bool {
        let snapshot = self.current.load();
        let range = snapshot.segments[snapshot.segment_index(offset)].damaged_range_of(offset);
        range.is_some_and(|range| range.offsets.start < offset)
    }

    /// Returns the offset at which this disk has records again, if it is known to lack the one at `offset`.
    pub fn end_of_unreadable(&self, offset: Offset) -> Option<Offset> {
        let snapshot = self.current.load();
        if offset < snapshot.local_start() {
            return Some(snapshot.local_start());
        }
        let mut gaps = snapshot.gaps.as_deref().unwrap_or_default().iter();
        if let Some(gap) = gaps.find(|gap| gap.offsets.contains(&offset)) {
            return Some(gap.offsets.end);
        }
        let range = snapshot.segments[snapshot.segment_index(offset)].damaged_range_of(offset)?;
        Some(range.offsets.end)
    }
}

impl Log {
    /// Starts a repair. No segment is compacted or deleted until it is dropped.
    ///
    /// # Errors
    /// I/O errors.
    pub fn start_repair(&mut self, scope: &RepairScope, now: WallMs) -> Result<RepairStart, LogFault> {
        if self.has_lost_directory()? {
            return Ok(RepairStart::NoDirectory);
        }
        self.apply_pending_renames()?;
        let offsets = match scope {
            RepairScope::Segments(offsets) => offsets.clone(),
            RepairScope::WholeLog(end) => self.segments[0].base..*end,
        };
        if offsets.start == self.bounds.log_end && self.active_segment().size() == 0 {
            self.recreate_empty_segment()?;
        }
        if offsets.start < self.segments[0].base || self.bounds.log_end < offsets.end || offsets.is_empty() {
            return Ok(RepairStart::NotNow);
        }
        if self.cleaner_state.cancel_token.has_holders() {
            self.cleaner_state.abort();
            return Ok(RepairStart::NotNow);
        }
        if self.active_segment().base < offsets.end {
            self.active_segment().replace_lost_files()?;
            self.roll(self.bounds.log_end, now)?;
        }
        let first = self
            .segments
            .partition_point(|segment| segment.base <= offsets.start)
            - 1;
        let needed = self
            .segments
            .partition_point(|segment| segment.base < offsets.end);
        let durable = self.segments[1..].partition_point(|next| next.base <= self.recovery_point);
        if durable < needed {
            return Ok(RepairStart::NeedsSync);
        }
        let target = Target {
            host: self.host.clone(),
            dir: self.dir.clone(),
            config: self.config.clone(),
            cancel_token: self.cleaner_state.cancel_token.clone(),
        };
        let snapshot = self.published.load_full();
        Ok(RepairStart::Started(Box::new(match scope {
            RepairScope::Segments(_) => {
                SegmentRepair::of_segments(self.view(), snapshot, first..needed, target)
            }
            RepairScope::WholeLog(_) => SegmentRepair::of_whole_log(self.view(), snapshot, durable, target),
        })))
    }

    /// An empty active segment has nothing to copy.
    fn recreate_empty_segment(&mut self) -> Result<(), LogFault> {
        let segment = Arc::clone(self.active_segment());
        segment.log.release();
        segment.replace_lost_files()?;
        segment.set_damage(None);
        self.unsynced.dir_state = DirState::Changed;
        self.checkpoint_segments()
    }

    /// Swaps in the segments of a repair, which closes the gaps among them.
    ///
    /// # Errors
    /// As for [`Log::replace_segments`].
    pub fn finish_repair(
        &mut self,
        replacement: &mut SegmentReplacement,
    ) -> Result<ReplacedFiles, CleaningError> {
        if !self.cleaner_state.is_current(&replacement.cancel_token) {
            return Err(CleaningError::Cancelled);
        }
        let offsets = replacement.offsets();
        if replacement.has_empty_batches {
            self.empty_batches_below = offsets.end.max(self.empty_batches_below);
        }
        // Another replica may have compacted less.
        self.cleaner_state.first_dirty_offset = self.cleaner_state.first_dirty_offset.min(offsets.start);
        let replaced = self.swap_segments(replacement)?;
        if self.gaps.is_some() {
            // A power loss must not bring back the old segments without their gaps.
            self.host
                .disk
                .sync_dir(&self.dir)
                .map_err(LogFault::io("sync", &self.dir))?;
            self.close_gaps_within(&offsets)?;
        }
        Ok(replaced)
    }
}
