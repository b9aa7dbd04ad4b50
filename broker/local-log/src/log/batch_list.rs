//! Lists batch headers for a reader that chooses which batches to send, as the leader of a share partition does.
//!
//! This module must not copy the records of large batches.

use std::ops::Range;

use ids::Offset;
use wire::batch::{BatchHeader, HEADER_SIZE};

use super::file_slice::FileSlice;
use super::view::{FirstBatch, LogSnapshot, ReadView};
use crate::errors::LogFault;
use crate::segment::{AbortedTxn, Cached, ReadAhead, ScanError};

/// From this batch size, one read for each header costs less than copying the records between headers.
const LARGE_BATCH_BYTES: u32 = 2048;

/// Where a list of batches ends.
#[derive(Clone, Copy, Debug)]
pub struct ListLimits {
    /// The list ends with the batch that reaches this many offsets.
    pub offsets_max: i64,
    pub bytes_max: u32,
    pub first: FirstBatch,
}

/// A batch in a [`BatchList`].
#[derive(Clone, Debug)]
pub struct ListedBatch {
    pub header: BatchHeader,
    pub(super) position: u64,
}

impl ListedBatch {
    /// Returns the offsets that the batch covers.
    pub fn offsets(&self) -> Range<Offset> {
        Offset(self.header.base_offset)..Offset(self.header.last_offset()).next()
    }

    /// Returns false for a control batch, and for a batch that compaction has emptied.
    pub fn has_user_records(&self) -> bool {
        self.header.record_count > 0 && !self.header.attributes.is_control()
    }

    fn positions(&self) -> Range<u64> {
        self.position..self.position + self.header.size() as u64
    }
}

/// Consecutive batches of one segment.
#[derive(Clone, Debug)]
pub struct BatchList {
    pub batches: Vec<ListedBatch>,
    /// The log has no other batch between the first requested offset and this one.
    pub end: Offset,
    /// A slice that starts at the first batch.
    pub(super) first: Option<FileSlice>,
}

impl BatchList {
    /// Returns whether each batch belongs to one of these transactions.
    pub fn aborted_by(&self, aborted: &[AbortedTxn]) -> Vec<bool> {
        let is_aborted = |batch: &ListedBatch| {
            let mut of_producer = aborted
                .iter()
                .filter(|transaction| transaction.producer.0 == batch.header.producer_id);
            batch.header.attributes.is_transactional()
                && of_producer.any(|transaction| {
                    (transaction.first_offset..transaction.last_offset).contains(&batch.offsets().start)
                })
        };
        self.batches.iter().map(is_aborted).collect()
    }

    /// Returns the bytes of the chosen batches, if there are any.
    pub fn slice(&self, mut is_chosen: impl FnMut(&ListedBatch) -> bool) -> Option<FileSlice> {
        let mut chosen = self.batches.iter().filter(|batch| is_chosen(batch));
        let first = chosen.next()?;
        let mut slice = FileSlice {
            position: first.position,
            size_bytes: first.header.size() as u32,
            base_offset: first.offsets().start,
            ..self.first.clone()?
        };
        let mut end = first.positions().end;
        for positions in chosen.map(ListedBatch::positions) {
            slice.size_bytes += (positions.end - end) as u32;
            if end < positions.start {
                slice.leave_out(end..positions.start);
            }
            end = positions.end;
        }
        Some(slice)
    }
}

impl ReadView {
    /// Lists the batches from the one that contains `offsets.start`, without any that reaches beyond `offsets.end`.
    ///
    /// # Errors
    /// I/O errors; `Corrupt` if the first header is invalid.
    pub fn list_batches(&self, offsets: Range<Offset>, limits: ListLimits) -> Result<BatchList, LogFault> {
        self.with_snapshot(|snapshot| snapshot.list_batches(&offsets, limits))
    }

    /// Returns whether each batch of a list belongs to an aborted transaction. The list ends below the last stable offset.
    ///
    /// # Errors
    /// I/O errors.
    pub fn aborted_batches(&self, list: &BatchList) -> Result<Vec<bool>, LogFault> {
        let is_transactional = |batch: &ListedBatch| batch.header.attributes.is_transactional();
        let Some(from) = list.batches.iter().find(|batch| is_transactional(batch)) else {
            return Ok(vec![false; list.batches.len()]);
        };
        let aborted =
            self.with_snapshot(|snapshot| snapshot.aborted_entries(from.offsets().start, list.end))?;
        Ok(list.aborted_by(&aborted))
    }
}

impl LogSnapshot {
    fn list_batches(&self, offsets: &Range<Offset>, limits: ListLimits) -> Result<BatchList, ScanError> {
        let offsets = offsets.start..self.end_for_consumers(offsets.start, offsets.end);
        let mut list = BatchList {
            batches: Vec::new(),
            end: offsets.end,
            first: None,
        };
        if self.bounds.log_start.max(offsets.start) < self.local_start() {
            // The batches are remote, and must not look deleted.
            list.end = offsets.start;
            return Ok(list);
        }
        let Some((index, start)) = self.find(offsets.start)? else {
            return Ok(list);
        };
        let read_ahead = if start.size < LARGE_BATCH_BYTES {
            ReadAhead::Small
        } else {
            ReadAhead::Bytes(HEADER_SIZE as u32)
        };
        let segment = &self.segments[index];
        let scanner = segment.scan(start.position, self.segment_size(index), read_ahead);
        let mut scanner = scanner.map_err(ScanError::Fault)?;
        list.end = list.end.min(start.base).max(offsets.start);
        let wanted_end = Offset(list.end.0.saturating_add(limits.offsets_max));
        while list.end < wanted_end {
            let found = match scanner.next_header() {
                Ok(Some(found)) => found,
                // The reader gets the batches before a corrupt one, and an error when it reaches that one.
                Err(ScanError::Corrupt { .. }) if !list.batches.is_empty() => break,
                Ok(None) => break,
                Err(error) => return Err(error),
            };
            let fits = scanner.position() - u64::from(start.position) <= u64::from(limits.bytes_max)
                || (list.batches.is_empty() && limits.first == FirstBatch::Always);
            if !fits || offsets.end.0 <= found.header.last_offset() {
                break;
            }
            list.end = Offset(found.header.last_offset()).next();
            list.batches.push(ListedBatch {
                header: found.header,
                position: found.position,
            });
        }
        let file = segment.log.get()?;
        // The header that has ended the list may be the damaged one.
        let listed_end = list.batches.last().map(|last| last.positions().end as u32);
        let size_bytes = listed_end.map_or(start.size, |end| end - start.position);
        let checked = self.check_bytes(index, &*file, start, size_bytes)?;
        let checked_end = start.position + checked.size_bytes;
        list.batches.retain(|batch| batch.position < checked_end.into());
        if let Some(last) = list.batches.last() {
            list.end = last.offsets().end;
        }
        list.first = Some(FileSlice {
            file,
            position: start.position.into(),
            size_bytes: 0,
            base_offset: start.base,
            is_in_older_segment: index + 1 < self.segments.len(),
            holes: Vec::new(),
            cached: Cached::Unknown,
            check: checked.check,
        });
        Ok(list)
    }
}
