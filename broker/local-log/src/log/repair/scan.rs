//! Reads one segment from the disk, past the page cache, and finds all of its damage.

use std::sync::Arc;

use host::File;
use ids::Offset;

use crate::errors::LogFault;
use crate::log::view::{LogSnapshot, ReadView};
use crate::segment::{Cursor, DamagedRange, Harm, IndexCheck, ScanError, Segment, SegmentDamage, Verifier};

/// A scan of one segment, as it was when the scan started. Its methods block on the disk.
pub struct SegmentScan {
    view: ReadView,
    snapshot: Arc<LogSnapshot>,
    index: usize,
    /// `None` if the file cannot be opened.
    file: Option<Arc<dyn File>>,
    cursor: Cursor,
    indexes: Option<IndexCheck>,
    found: Option<SegmentDamage>,
}

impl ReadView {
    /// Starts a scan of the first segment that starts at or after `from`, if there is one.
    ///
    /// # Errors
    /// I/O errors that are not damage.
    pub fn scan_segment(&self, from: Offset) -> Result<Option<SegmentScan>, LogFault> {
        let (snapshot, names) = self.snapshot_with_names();
        let index = snapshot.segments.partition_point(|segment| segment.base < from);
        let Some(segment) = snapshot.segments.get(index).cloned() else {
            return Ok(None);
        };
        let opened = segment.log.open_direct();
        drop(names);
        let mut scan = SegmentScan {
            view: self.clone(),
            snapshot,
            index,
            file: None,
            cursor: Cursor {
                position: 0,
                offset: segment.base,
            },
            indexes: None,
            found: None,
        };
        // A file that was removed can still be read through an open handle.
        scan.file = scan
            .note_if_damage(opened)?
            .or_else(|| segment.log.get_uncached().ok());
        scan.indexes = scan.note_if_damage(IndexCheck::new(&segment, scan.snapshot.index_interval_bytes))?;
        scan.note_if_damage(segment.txn_index.verified_entries())?;
        Ok(Some(scan))
    }

    /// Scans the segments in which damage is suspected. With `again`, also those whose damage is located.
    ///
    /// # Errors
    /// As for [`ReadView::scan_segment`].
    pub fn locate_damage(&self, again: bool) -> Result<(), LogFault> {
        for segment in self.current.load_full().segments.iter() {
            if segment.damage().is_some_and(|damage| again || !damage.is_located)
                && let Some(mut scan) = self.scan_segment(segment.base)?
            {
                scan.advance(u32::MAX)?;
                scan.finish();
            }
        }
        Ok(())
    }
}

impl SegmentScan {
    /// Returns the segment's base offset.
    pub fn base(&self) -> Offset {
        self.segment().base
    }

    /// Returns true once every batch has been read.
    pub fn is_done(&self) -> bool {
        self.size() <= self.cursor.position
    }

    /// Returns true if the scan has found damage so far.
    pub fn has_found_damage(&self) -> bool {
        self.found.is_some()
    }

    /// Checks about `max_bytes` more, and returns how many it has.
    ///
    /// # Errors
    /// I/O errors that are not damage.
    pub fn advance(&mut self, max_bytes: u32) -> Result<u32, LogFault> {
        let start = self.cursor.position;
        let end = start.saturating_add(max_bytes).min(self.size());
        let snapshot = Arc::clone(&self.snapshot);
        let expectation = snapshot.expectation(self.index);
        let Some(file) = self.file.clone() else {
            self.skip(DamagedRange {
                positions: start..self.size(),
                offsets: self.cursor.offset..expectation.end,
            });
            return Ok(self.cursor.position - start);
        };
        let path = snapshot.segments[self.index].log.path();
        let mut verifier = Verifier::new(&*file, path, self.size(), expectation).reading_up_to(end);
        while self.cursor.position < end {
            match self.check_batch(&mut verifier) {
                Ok(()) => {}
                Err(error @ ScanError::Corrupt { .. }) => {
                    self.note(Harm::FailedReads, error.into_fault().to_string());
                    verifier = verifier.reading_up_to(self.size());
                    self.skip(verifier.locate_damage(self.cursor)?);
                }
                Err(ScanError::Fault(fault)) => return Err(fault),
            }
        }
        Ok(self.cursor.position - start)
    }

    /// Records the result in the log, and describes the damage if there is any. A scan that ends early only adds a suspicion.
    pub fn finish(mut self) -> Option<String> {
        // A segment that was deleted, compacted or truncated meanwhile looks damaged.
        let (current, names) = self.view.snapshot_with_names();
        drop(names);
        if !current
            .segments
            .iter()
            .any(|segment| Arc::ptr_eq(segment, self.segment()))
        {
            return None;
        }
        // The indexes of the active segment are still growing, and those of a diskless log are soon evicted.
        let has_final_indexes = self.index + 1 < self.snapshot.segments.len() && !self.snapshot.is_diskless;
        let problem = (self.indexes.as_ref()).and_then(|indexes| indexes.problem(self.size()));
        if has_final_indexes
            && self.is_done()
            && let Some(problem) = problem
        {
            self.note(
                Harm::SlowLookups,
                format!("{}: {problem}", self.segment().log.path().display()),
            );
        }
        let is_done = self.is_done();
        let segment = Arc::clone(self.segment());
        let was_damaged = segment.damage().is_some();
        let reason = self.found.as_ref().map(|found| found.reason.clone());
        match self.found {
            Some(found) if is_done || !was_damaged => segment.set_damage(Some(SegmentDamage {
                is_located: is_done,
                ..found
            })),
            None if is_done && was_damaged => {
                // The disk is intact, so only the cached pages can be damaged. A length of zero means the whole file.
                drop(self.file.map(|file| file.evict_page_cache(0, 0)));
                segment.set_damage(None);
            }
            _ => return reason,
        }
        self.view.notify_damage();
        reason
    }

    fn segment(&self) -> &Arc<Segment> {
        &self.snapshot.segments[self.index]
    }

    fn size(&self) -> u32 {
        self.snapshot.segment_size(self.index)
    }

    fn check_batch(&mut self, verifier: &mut Verifier<'_>) -> Result<(), ScanError> {
        let position = self.cursor.position;
        let header = verifier.header(self.cursor)?;
        self.cursor = verifier.verify(position, &header, |_| {})?;
        if let Some(indexes) = &mut self.indexes {
            indexes.on_batch(position, &header);
        }
        Ok(())
    }

    fn skip(&mut self, range: DamagedRange) {
        self.cursor = Cursor {
            position: range.positions.end,
            offset: range.offsets.end,
        };
        if let Some(found) = &mut self.found {
            found.ranges.push(range);
        }
    }

    fn note(&mut self, harm: Harm, reason: String) {
        self.found
            .get_or_insert_with(|| SegmentDamage::suspected(harm, reason));
    }

    fn note_if_damage<T>(&mut self, read: Result<T, LogFault>) -> Result<Option<T>, LogFault> {
        match read {
            Err(fault) if fault.is_damage() => {
                self.note(Harm::FailedReads, fault.to_string());
                Ok(None)
            }
            read => read.map(Some),
        }
    }
}
