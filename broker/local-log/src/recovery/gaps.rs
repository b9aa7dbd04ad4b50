//! Finds the records that a log lacks below its end, because a segment was removed or cut short.
//!
//! The segment checkpoint shows what the log had. For a segment that it does not list, the offset of the last batch is
//! compared with the next segment. Compaction leaves such gaps too, so in a compacted log only a listed segment or an index
//! within the gap proves a loss. This module must not raise the log start offset, or remove a whole batch.

use std::ops::Range;
use std::sync::Arc;

use host::WallMs;
use ids::Offset;

use super::segments::LogLoader;
use crate::errors::LogFault;
use crate::segment::{ReadAhead, ScanError, Segment};
use crate::segment_checkpoint::{Gap, ListedSegment, SEGMENT_CHECKPOINT, SegmentCheckpoint};

impl LogLoader<'_> {
    /// Adds the gaps between the loaded segments and before the first.
    pub(super) fn find_gaps(&mut self, listed: &SegmentCheckpoint) -> Result<(), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::missing_segments_unnoticed() {
            return Ok(());
        }
        // The log of a diskless partition is only a cache.
        if self.config.is_diskless() || self.segments.is_empty() {
            self.gaps.clear();
            return Ok(());
        }
        for gap in &listed.gaps {
            self.add_gap(gap.clone(), true);
        }
        for pair in self.segments.clone().windows(2) {
            self.check_closed_segment(&pair[0], pair[1].base, listed)?;
        }
        self.check_first_segment(listed)?;
        self.gaps.sort_by_key(|gap| gap.offsets.start);
        self.gaps.dedup();
        Ok(())
    }

    fn add_gap(&mut self, offsets: Range<Offset>, is_certain: bool) {
        if !offsets.is_empty() {
            self.gaps.push(Gap::new(offsets, is_certain));
        }
    }

    fn check_closed_segment(
        &mut self,
        segment: &Segment,
        next_base: Offset,
        listed: &SegmentCheckpoint,
    ) -> Result<(), LogFault> {
        match listed.segments.get(&segment.base) {
            Some(entry) if entry.size_bytes == segment.size() => {
                self.add_missing_segments(entry.end..next_base, listed);
                return Ok(());
            }
            Some(entry) if entry.size_bytes > segment.size() => {
                let end = remove_partial_batch(segment)?;
                self.add_gap(end.unwrap_or(segment.base)..next_base, end.is_some());
            }
            _ => match segment.last_batch_before(Offset(i64::MAX)) {
                Ok(last) => {
                    let end = last.map_or(segment.base, |last| Offset(last.header.last_offset()).next());
                    let between = end..next_base;
                    let is_certain = listed.has_segment_in(&between)
                        || self.missing_segments.iter().any(|base| between.contains(base));
                    if is_certain || !self.config.cleanup.compacts() {
                        self.add_gap(between, is_certain);
                    }
                }
                Err(ScanError::Corrupt { .. }) => self.add_gap(segment.base..next_base, false),
                Err(ScanError::Fault(fault)) => return Err(fault),
            },
        }
        segment.release();
        Ok(())
    }

    /// Adds the offsets of segments that are gone, unless the list shows that they were empty.
    fn add_missing_segments(&mut self, mut offsets: Range<Offset>, listed: &SegmentCheckpoint) {
        while let Some(entry) = listed.segments.get(&offsets.start)
            && entry.size_bytes == 0
            && offsets.start < entry.end
        {
            offsets.start = entry.end;
        }
        self.add_gap(offsets, true);
    }

    /// Puts an empty segment in the place of missing first ones. The log start offset would otherwise rise, and the other
    /// replicas would delete their copies.
    fn check_first_segment(&mut self, listed: &SegmentCheckpoint) -> Result<(), LogFault> {
        let log_start = self.options.log_start;
        let first_known = match listed.segments.keys().next() {
            None if self.options.is_log_start_exact && self.config.remote.is_none() => Some(&log_start),
            first_listed => first_listed
                .into_iter()
                .chain(self.missing_segments.first())
                .min(),
        };
        let Some(&first_known) = first_known else {
            return Ok(());
        };
        let expected = log_start.max(first_known);
        let first = Arc::clone(&self.segments[0]);
        if first.base <= expected {
            return Ok(());
        }
        self.add_missing_segments(expected..first.base, listed);
        if !listed.segments.contains_key(&expected) {
            self.list_missing_segment(expected..first.base, listed)?;
        }
        let empty = Segment::create(&self.host.disk, self.dir, expected)?;
        // Retention takes the age of an empty segment from its file.
        if first.size() > 0
            && let Ok(timestamp) = first.first_timestamp()
        {
            let file = empty.log.get()?;
            file.set_modified(WallMs(timestamp))
                .map_err(LogFault::io("set the modification time of", empty.log.path()))?;
        }
        empty.unload()?;
        self.segments.insert(0, Arc::new(empty));
        Ok(())
    }

    /// Adds a missing first segment to the segment checkpoint. Creating its empty replacement removes its indexes, so a
    /// kill before the gap is listed would otherwise hide the loss.
    fn list_missing_segment(
        &self,
        offsets: Range<Offset>,
        listed: &SegmentCheckpoint,
    ) -> Result<(), LogFault> {
        let missing = ListedSegment {
            end: offsets.end,
            // Any size above that of the empty segment shows the loss.
            size_bytes: u32::MAX,
        };
        let mut checkpoint = listed.clone();
        checkpoint.segments.insert(offsets.start, missing);
        let path = self.dir.join(SEGMENT_CHECKPOINT);
        host::replace_file(&*self.host.disk, &path, checkpoint.format().as_bytes())
            .map_err(LogFault::io("write", &path))
    }
}

/// Removes the incomplete batch at the end of a segment that was cut short, and returns the offset after the others.
/// Returns `None`, and removes nothing, if the segment has other damage too.
fn remove_partial_batch(segment: &Segment) -> Result<Option<Offset>, LogFault> {
    let mut scanner = segment.scan(0, segment.size(), ReadAhead::Small)?;
    let mut end = segment.base;
    loop {
        match scanner.check_order(end).and_then(|()| scanner.next_header()) {
            Ok(Some(found)) => end = Offset(found.header.last_offset()).next(),
            Ok(None) => return Ok(Some(end)),
            Err(ScanError::Corrupt { .. }) => break,
            Err(ScanError::Fault(fault)) => return Err(fault),
        }
    }
    if !scanner.is_at_partial_batch()? {
        return Ok(None);
    }
    let file = segment.log.get()?;
    file.set_len(scanner.position())
        .map_err(LogFault::io("truncate", segment.log.path()))?;
    segment.set_size(scanner.position() as u32);
    Ok(Some(end))
}
