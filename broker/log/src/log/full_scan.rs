//! Reads a whole log as it is at one moment.
//!
//! A sequence of ordinary reads is not consistent: it can see a value and then miss its tombstone, or see a transaction's
//! records and miss its marker, because compaction removed them in between.

use std::collections::VecDeque;
use std::sync::Arc;

use wire::batch::Batch;

use super::view::{LogBounds, ReadView};
use crate::errors::LogFault;
use crate::segment::{BatchScanner, ReadAhead, ScanError, Segment};

/// An iterator over all batches of a log, without verifying their checksums. It holds the segment files open, so
/// compaction and retention do not affect it. After an error it stays where it is.
pub struct FullScan {
    /// The log's offsets when the scan started. The first batches may be below the log start offset.
    pub bounds: LogBounds,
    /// The scan starts here. Earlier records are in the object store.
    pub local_start: ids::Offset,
    segments: VecDeque<(Arc<Segment>, BatchScanner)>,
}

impl ReadView {
    /// Starts a scan that reads `read_bytes` at a time.
    ///
    /// # Errors
    /// A segment cannot be opened.
    pub fn scan_all(&self, read_bytes: u32) -> Result<FullScan, LogFault> {
        self.with_snapshot(|snapshot| {
            let segments = snapshot.segments.iter().enumerate();
            let scanners = segments.map(|(index, segment)| {
                let scanner = segment.scan(0, snapshot.segment_size(index), ReadAhead::Bytes(read_bytes))?;
                Ok((Arc::clone(segment), scanner))
            });
            Ok(FullScan {
                bounds: snapshot.bounds,
                local_start: snapshot.local_start(),
                segments: scanners.collect::<Result<_, _>>().map_err(ScanError::Fault)?,
            })
        })
    }
}

impl FullScan {
    /// Continues after the damage at which the scan has stopped: at the next batch that the offset index knows, or else at
    /// the next segment.
    ///
    /// # Errors
    /// The index cannot be read.
    pub fn skip_damage(&mut self) -> Result<(), LogFault> {
        let Some((segment, scanner)) = self.segments.front_mut() else {
            return Ok(());
        };
        let damaged_at = scanner.position();
        let next = segment.search_index(
            |all| &all.offsets,
            |index| index.first_where(|entry| damaged_at < u64::from(entry.position)),
        )?;
        match next {
            Some(entry) => scanner.seek(entry.position.into()),
            None => drop(self.segments.pop_front()),
        }
        Ok(())
    }
}

impl Iterator for FullScan {
    type Item = Result<Batch, LogFault>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.segments.front_mut()?.1.next_batch() {
                Ok(Some((_, batch))) => return Some(Ok(batch)),
                Ok(None) => drop(self.segments.pop_front()),
                Err(error) => return Some(Err(error.into_fault())),
            }
        }
    }
}
