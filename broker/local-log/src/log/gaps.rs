//! The gaps that a start has found in a log, and the segment checkpoint by which the next start finds them.
//!
//! While a log has a gap, no read passes it. Nothing is compacted, copied to the object store or deleted by retention, because each would
//! make the gap look intended. This module knows nothing of the other replicas.

use std::ops::Range;

use ids::Offset;

use super::view::ReadView;
use super::{DirState, Log};
use crate::errors::LogFault;
use crate::files::{remove_if_exists, replace_unsynced};
use crate::segment::Harm;
use crate::segment_checkpoint::{Gap, ListedSegment, SEGMENT_CHECKPOINT, SegmentCheckpoint};

/// A log with more segments than this lists new ones only at every so many rolls, because the list grows with it.
const ROLLS_PER_CHECKPOINT: usize = 64;
/// A start confirms this many leader epochs from the batches as quickly as it reads a file with their checksum.
const UNLISTED_EPOCHS_MAX: usize = 3;

impl ReadView {
    /// Returns the highest gap.
    pub fn last_gap(&self) -> Option<Gap> {
        self.current.load().gaps.as_ref()?.last().cloned()
    }
}

impl Log {
    /// Returns the gaps, lowest first.
    pub fn gaps(&self) -> &[Gap] {
        self.gaps.as_deref().unwrap_or_default()
    }

    /// Returns the recovery point, or the start of a gap that the next start would find only by checking the active segment.
    pub fn recovery_point_to_checkpoint(&self) -> Offset {
        let starts = self
            .gaps()
            .iter()
            .filter(|gap| !gap.is_certain)
            .map(|gap| gap.offsets.start);
        let in_active_segment = starts.filter(|start| self.active_segment().base <= *start);
        in_active_segment.fold(self.recovery_point, Offset::min)
    }

    /// Returns the first offset of a gap that neither the object store nor a log that ends at `other_end` can replace.
    /// Returns `None` if there is none, or if the end of the remote log is not known.
    pub fn first_irreplaceable_offset(&self, other_end: Offset) -> Option<Offset> {
        let remote = self.config.remote.unwrap_or_default();
        if remote.is_stale {
            return None;
        }
        // The object store replaces only whole segments.
        let first_local = self.segments.iter().rfind(|segment| segment.base <= remote.end);
        let replaced_end = other_end.max(first_local.map_or(Offset::ZERO, |segment| segment.base));
        let gap = self.gaps().iter().find(|gap| replaced_end < gap.offsets.end)?;
        if gap.offsets.end == self.bounds.log_end {
            // Without a later batch, the other log cannot catch up and take over.
            return Some(gap.offsets.start);
        }
        Some(gap.offsets.start.max(other_end))
    }

    /// Stops treating the offsets below `end` as gaps, because no replica has records there that are still wanted.
    ///
    /// # Errors
    /// I/O errors.
    pub fn accept_gaps_below(&mut self, end: Offset) -> Result<(), LogFault> {
        self.clip_gaps(end..self.bounds.log_end);
        self.publish_snapshot();
        self.checkpoint_segments()
    }

    /// Like [`Log::accept_gaps_below`], for the offsets from `start` on.
    ///
    /// # Errors
    /// I/O errors.
    pub fn accept_gaps_from(&mut self, start: Offset) -> Result<(), LogFault> {
        self.clip_gaps(Offset::ZERO..start);
        self.publish_snapshot();
        self.checkpoint_segments()
    }

    /// Treats these offsets as missing, so that a follower copies its log again from there.
    ///
    /// # Errors
    /// I/O errors.
    pub fn add_gap(&mut self, offsets: Range<Offset>) -> Result<(), LogFault> {
        let mut gaps = self.gaps().to_vec();
        gaps.retain(|gap| gap.offsets != offsets);
        gaps.push(Gap::new(offsets, true));
        gaps.sort_by_key(|gap| gap.offsets.start);
        self.gaps = Some(gaps.into());
        self.trim_gaps();
        self.publish_snapshot();
        self.checkpoint_segments()
    }

    /// Forgets the certain gaps that a repair of these offsets has filled.
    pub(super) fn close_gaps_within(&mut self, offsets: &Range<Offset>) -> Result<(), LogFault> {
        let mut gaps = self.gaps().to_vec();
        gaps.retain(|gap| !gap.is_filled_by_repair_of(offsets));
        self.gaps = (!gaps.is_empty()).then(|| gaps.into());
        self.publish_snapshot();
        self.checkpoint_segments()
    }

    /// Forgets the gaps outside the local log. Call it when that has shrunk.
    pub(crate) fn trim_gaps(&mut self) {
        self.clip_gaps(self.bounds.log_start.max(self.segments[0].base)..self.bounds.log_end);
    }

    fn clip_gaps(&mut self, kept: Range<Offset>) {
        let clipped = self.gaps().iter().map(|gap| Gap {
            offsets: gap.offsets.start.max(kept.start)..gap.offsets.end.min(kept.end),
            ..*gap
        });
        let gaps: Vec<Gap> = clipped.filter(|gap| !gap.offsets.is_empty()).collect();
        self.gaps = (!gaps.is_empty()).then(|| gaps.into());
    }

    /// Lists every closed segment.
    pub(crate) fn checkpoint_segments(&mut self) -> Result<(), LogFault> {
        self.checkpoint_segments_except(0..0)
    }

    pub(crate) fn has_current_segment_checkpoint(&self) -> bool {
        self.segment_checkpoint_crc.is_some()
    }

    /// A process that was killed may have written the file without a sync.
    pub(crate) fn sync_segment_checkpoint_again(&mut self) {
        if self.segments.len() > 1 {
            self.mark_unsynced(self.dir.join(SEGMENT_CHECKPOINT));
        }
    }

    pub(super) fn checkpoint_segments_after_roll(&mut self) -> Result<(), LogFault> {
        let count = self.segments.len();
        if count <= ROLLS_PER_CHECKPOINT || count.is_multiple_of(ROLLS_PER_CHECKPOINT) {
            self.checkpoint_segments()?;
        }
        Ok(())
    }

    /// Lists the closed segments but those with these indexes, which are about to change. On a full disk the file is
    /// removed instead, unless it is the evidence of a gap.
    pub(super) fn checkpoint_segments_except(&mut self, changing: Range<usize>) -> Result<(), LogFault> {
        let has_certain_gap = self.gaps().iter().any(|gap| gap.is_certain);
        let must_stay = changing.is_empty() && has_certain_gap;
        let checkpoint = self.segment_checkpoint(changing);
        let text = checkpoint.format();
        let crc = crc32c::crc32c(text.as_bytes());
        if self.segment_checkpoint_crc == Some(crc) {
            return Ok(());
        }
        let path = self.dir.join(SEGMENT_CHECKPOINT);
        self.segment_checkpoint_crc = None;
        if !text.is_empty() {
            let disk = &*self.host.disk;
            // A power loss can empty an unsynced file, and nothing else may show the gap or the damage.
            let written = if has_certain_gap || !checkpoint.damaged.is_empty() {
                host::replace_file(disk, &path, text.as_bytes()).map_err(LogFault::io("write", &path))
            } else {
                replace_unsynced(disk, &path, text.as_bytes())
            };
            match written {
                Ok(()) => {
                    self.mark_unsynced(path);
                    self.segment_checkpoint_crc = Some(crc);
                    return Ok(());
                }
                Err(fault) if fault.is_retriable() && must_stay => return Ok(()),
                Err(fault) if fault.is_retriable() => {}
                Err(fault) => return Err(fault),
            }
        }
        remove_if_exists(&*self.host.disk, &path)?;
        self.unsynced.dir_state = DirState::Changed;
        self.segment_checkpoint_crc = Some(crc32c::crc32c(b""));
        Ok(())
    }

    pub(super) fn segment_checkpoint(&self, changing: Range<usize>) -> SegmentCheckpoint {
        let mut checkpoint = SegmentCheckpoint::default();
        // The log of a diskless partition is only a cache.
        if self.config.is_diskless() {
            return checkpoint;
        }
        let (certain, uncertain): (Vec<&Gap>, Vec<&Gap>) = self.gaps().iter().partition(|gap| gap.is_certain);
        for (index, pair) in self.segments.windows(2).enumerate() {
            let offsets = pair[0].base..pair[1].base;
            // The next start must examine such a segment again.
            let is_uncertain = uncertain.iter().any(|gap| offsets.contains(&gap.offsets.start));
            if !is_uncertain && !changing.contains(&index) {
                let listed = ListedSegment {
                    end: offsets.end,
                    size_bytes: pair[0].size(),
                };
                checkpoint.segments.insert(offsets.start, listed);
            }
        }
        checkpoint.gaps = certain.iter().map(|gap| gap.offsets.clone()).collect();
        let damaged = self.view().damaged_segments().into_iter();
        let damaged = damaged.filter(|segment| segment.harm == Harm::FailedReads);
        // An older release ignores a file with such a line, and must not miss a gap.
        if checkpoint.gaps.is_empty() {
            checkpoint.damaged = damaged.map(|segment| segment.offsets.start).collect();
        }
        let is_worth_listing =
            !checkpoint.segments.is_empty() || self.epochs.entries().len() > UNLISTED_EPOCHS_MAX;
        if uncertain.is_empty() && is_worth_listing {
            checkpoint.epochs_crc = Some(SegmentCheckpoint::crc_of(&self.epochs));
        }
        checkpoint
    }

    /// Returns the number of oldest segments that must go so that the object store serves the offsets of a gap.
    pub(super) fn segments_up_to_remote_gap(&self) -> usize {
        let Some(remote) = self.config.remote.filter(|remote| !remote.is_stale) else {
            return 0;
        };
        let copied_end = remote.end.min(self.bounds.high_watermark);
        let copied = self.segments[1..].partition_point(|next| next.base <= copied_end);
        let local_start = self.segments[copied].base;
        let last_copied = self.gaps().iter().rfind(|gap| gap.offsets.end <= local_start);
        last_copied.map_or(0, |gap| {
            self.segments
                .partition_point(|segment| segment.base < gap.offsets.end)
        })
    }
}
