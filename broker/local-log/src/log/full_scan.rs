//! Reads a whole log as it is at one moment.
//!
//! A sequence of ordinary reads is not consistent: it can see a value and then miss its tombstone, or see a transaction's
//! records and miss its marker, because compaction removed them in between.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use ids::Offset;
use wire::batch::{Batch, BatchHeader};

use super::view::{LogBounds, ReadView};
use crate::errors::LogFault;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::segment::{BatchScanner, Expectation, ReadAhead, ScanError, Segment, none_if_corrupt};

/// An iterator over all batches of a log, which verifies their checksums and offsets. It holds the segment files open, so
/// compaction and retention do not affect it. After an error it stays where it is.
pub struct FullScan {
    /// The log's offsets when the scan started. The first batches may be below the log start offset.
    pub bounds: LogBounds,
    /// The scan starts here. Earlier records are in the object store.
    pub local_start: Offset,
    view: ReadView,
    epochs: Arc<LeaderEpochCache>,
    segments: VecDeque<(Arc<Segment>, BatchScanner)>,
    /// The offset after the last batch.
    expected: Offset,
}

impl ReadView {
    /// Starts a scan that reads `read_bytes` at a time.
    ///
    /// # Errors
    /// A segment cannot be opened, or the log has a gap.
    pub fn scan_all(&self, read_bytes: u32) -> Result<FullScan, LogFault> {
        self.with_snapshot(|snapshot| {
            if snapshot.gaps.is_some() {
                return Err(ScanError::Fault(LogFault::Exhausted {
                    operation: "read the log of",
                    path: snapshot.segments[0].log.path().to_owned(),
                    source: std::io::Error::other("it lacks records that another replica may have"),
                }));
            }
            let segments = snapshot.segments.iter().enumerate();
            let scanners = segments.map(|(index, segment)| {
                let scanner = segment.scan(0, snapshot.segment_size(index), ReadAhead::Bytes(read_bytes))?;
                Ok((Arc::clone(segment), scanner))
            });
            Ok(FullScan {
                bounds: snapshot.bounds,
                local_start: snapshot.local_start(),
                view: self.clone(),
                epochs: Arc::clone(&snapshot.epochs),
                expected: snapshot.segments[0].base,
                segments: scanners.collect::<Result<_, _>>().map_err(ScanError::Fault)?,
            })
        })
    }
}

impl FullScan {
    /// Continues after the damage at which the scan has stopped: at the next intact batch, or else at the next segment.
    ///
    /// # Errors
    /// The segment cannot be read.
    pub fn skip_damage(&mut self) -> Result<(), LogFault> {
        let Some((segment, scanner)) = self.segments.front_mut() else {
            return Ok(());
        };
        let offsets = segment.base..self.bounds.log_end;
        let damaged_at = scanner.position();
        // A record may contain bytes that look like a batch, so the damaged batch's length is trusted if it is confirmed.
        if let Some(damaged) = none_if_corrupt(scanner.next_header())? {
            let end = scanner.position();
            let next = intact_batch_at(scanner, end, &offsets)?;
            if next.is_some_and(|next| damaged.header.last_offset().checked_add(1) == Some(next.base_offset))
            {
                return Ok(());
            }
        }
        for position in damaged_at + 1..u64::from(segment.size()) {
            if intact_batch_at(scanner, position, &offsets)?.is_some() {
                return Ok(());
            }
        }
        self.segments.pop_front();
        Ok(())
    }
}

impl Iterator for FullScan {
    type Item = Result<Batch, LogFault>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let expectation = Expectation {
                end: (self.segments.get(1)).map_or(self.bounds.log_end, |(next, _)| next.base),
                epochs: &self.epochs,
            };
            let (segment, scanner) = self.segments.front_mut()?;
            match scanner.next_verified_batch(expectation, self.expected.max(segment.base)) {
                Ok(Some((_, batch))) => {
                    self.expected = Offset(batch.header.last_offset()).next();
                    return Some(Ok(batch));
                }
                Ok(None) => drop(self.segments.pop_front()),
                Err(error) => {
                    let fault = error.into_fault();
                    self.view.suspect_segment(segment, &fault);
                    return Some(Err(fault));
                }
            }
        }
    }
}

/// The checksum does not cover the base offset.
fn is_within(header: &BatchHeader, offsets: &Range<Offset>) -> bool {
    offsets.contains(&Offset(header.last_offset()))
}

/// Moves the scanner to `position`, and returns the header if an intact batch starts there.
fn intact_batch_at(
    scanner: &mut BatchScanner,
    position: u64,
    offsets: &Range<Offset>,
) -> Result<Option<BatchHeader>, LogFault> {
    scanner.seek(position);
    let found = none_if_corrupt(scanner.next_header())?;
    if !found.is_some_and(|found| is_within(&found.header, offsets)) {
        return Ok(None);
    }
    scanner.seek(position);
    let found = none_if_corrupt(scanner.next_batch())?;
    scanner.seek(position);
    let intact = found.filter(|(_, batch)| batch.check().is_ok());
    Ok(intact.map(|(_, batch)| batch.header))
}
