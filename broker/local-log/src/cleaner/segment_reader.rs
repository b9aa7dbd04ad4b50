//! Iterates over the batches of a segment and the records of a batch, with throttling.
//!
//! This module must not return a batch whose offsets are out of order, or leave a log file open for other users.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use wire::batch::{Batch, BatchError, Record};

use crate::errors::{CleaningError, LogFault};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::segment::{BatchScanner, Expectation, ReadAhead, ScanError, Segment};
use ids::Offset;

/// The cancellation flag of a compaction pass. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub struct CancelToken {
    is_cancelled: Arc<AtomicBool>,
    /// Shared with the cancelled tokens of the same log.
    holders: Arc<()>,
}

impl CancelToken {
    /// Returns true if the log was truncated, reconfigured, closed or deleted.
    pub fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Acquire)
    }

    /// Cancels the holders of this token, and makes it a new one.
    pub(crate) fn renew(&mut self) {
        self.cancel();
        self.is_cancelled = Arc::default();
    }

    /// Returns true if a holder of this token or of a cancelled one may still write or remove `.cleaned` files.
    pub(crate) fn has_holders(&self) -> bool {
        Arc::strong_count(&self.holders) > 1
    }

    pub(crate) fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Release);
    }

    /// Returns true if a clone of this token exists.
    pub(crate) fn is_shared(&self) -> bool {
        Arc::strong_count(&self.is_cancelled) > 1
    }

    pub(crate) fn ptr_eq(&self, other: &CancelToken) -> bool {
        Arc::ptr_eq(&self.is_cancelled, &other.is_cancelled)
    }
}

/// A callback for the bytes read or written. It may block, and may cancel the pass.
pub type ThrottleFn<'a> = &'a mut dyn FnMut(u64) -> ControlFlow<()>;

/// Calls a [`ThrottleFn`] after each buffer.
pub(crate) struct Throttler<'a> {
    throttle: ThrottleFn<'a>,
    cancel_token: CancelToken,
    pub buffer_bytes: u32,
    unreported_bytes: u64,
    pub read_bytes: u64,
}

impl<'a> Throttler<'a> {
    pub(crate) fn new(
        throttle: ThrottleFn<'a>,
        cancel_token: &CancelToken,
        buffer_bytes: u32,
    ) -> Throttler<'a> {
        Throttler {
            throttle,
            cancel_token: cancel_token.clone(),
            buffer_bytes,
            unreported_bytes: 0,
            read_bytes: 0,
        }
    }

    pub(super) fn record_bytes(&mut self, size_bytes: usize) -> Result<(), CleaningError> {
        self.unreported_bytes += size_bytes as u64;
        if self.unreported_bytes < u64::from(self.buffer_bytes) {
            Ok(())
        } else {
            self.report()
        }
    }

    pub(super) fn report(&mut self) -> Result<(), CleaningError> {
        let flow = (self.throttle)(std::mem::take(&mut self.unreported_bytes));
        if flow.is_break() || self.cancel_token.is_cancelled() {
            Err(CleaningError::Cancelled)
        } else {
            Ok(())
        }
    }
}

/// An inactive segment that a pass reads.
#[derive(Clone, Debug)]
pub(crate) struct SourceSegment {
    pub segment: Arc<Segment>,
    /// The base offset of the next segment.
    pub end: Offset,
    pub epochs: Arc<LeaderEpochCache>,
}

/// A reader of the batches of a [`SourceSegment`].
pub(super) struct SegmentReader<'a> {
    source: &'a SourceSegment,
    scanner: BatchScanner,
    next_offset: Offset,
    /// The position of the last returned batch.
    position: u64,
}

impl<'a> SegmentReader<'a> {
    pub(super) fn new(
        source: &'a SourceSegment,
        throttler: &Throttler<'_>,
    ) -> Result<SegmentReader<'a>, LogFault> {
        let file = &source.segment.log;
        let size = source.segment.size();
        let read_ahead = ReadAhead::Bytes(throttler.buffer_bytes);
        Ok(SegmentReader {
            source,
            scanner: BatchScanner::new(
                file.get_uncached()?,
                file.path().to_owned(),
                0,
                u64::from(size),
                read_ahead,
            ),
            next_offset: source.segment.base,
            position: 0,
        })
    }

    /// Returns the next batch without verifying its checksum.
    pub(super) fn next_batch(
        &mut self,
        throttler: &mut Throttler<'_>,
    ) -> Result<Option<Batch>, CleaningError> {
        self.scanner
            .check_order(self.next_offset)
            .map_err(ScanError::into_fault)?;
        let Some((position, batch)) = self.scanner.next_batch().map_err(ScanError::into_fault)? else {
            return Ok(None);
        };
        self.position = position;
        let expectation = Expectation {
            end: self.source.end,
            epochs: &self.source.epochs,
        };
        expectation
            .check(&batch.header, self.next_offset)
            .map_err(|reason| self.corruption_error(reason))?;
        self.next_offset = Offset(batch.header.last_offset()).next();
        throttler.read_bytes += batch.bytes.len() as u64;
        throttler.record_bytes(batch.bytes.len())?;
        Ok(Some(batch))
    }

    /// Returns true if the last returned batch ends the segment.
    pub(super) fn is_at_end(&self) -> bool {
        self.scanner.position() == u64::from(self.source.segment.size())
    }

    /// Converts an error in the last returned batch.
    pub(super) fn batch_error(&self, error: BatchError) -> CleaningError {
        match error {
            BatchError::RecordTooLarge { size, limit } => CleaningError::RecordTooLarge {
                before: self.next_offset,
                size_bytes: size as u64,
                limit_bytes: limit as u64,
            },
            _ => self.corruption_error(error.to_string()),
        }
    }

    fn corruption_error(&self, reason: String) -> CleaningError {
        CleaningError::Fault(LogFault::Corrupt {
            path: self.source.segment.log.path().to_owned(),
            position: self.position,
            reason,
        })
    }
}

/// Visits each record of a batch with its offset and its bytes. A compressed record may have at most
/// `max_record_bytes`.
pub(super) fn for_each_record(
    batch: &Batch,
    max_record_bytes: usize,
    mut visit: impl FnMut(Offset, &Record<'_>, &[u8]),
) -> Result<(), BatchError> {
    if batch.header.record_count == 0 {
        return Ok(());
    }
    // The batch passed a size limit on append, and only a small part of it is in memory at a time.
    let mut records = batch.stream(usize::MAX)?.with_max_record_size(max_record_bytes);
    let mut delta = 0;
    while let Some(next) = records.next_with_bytes() {
        let (record, stored) = next?;
        // A client may choose any offset deltas. They must not make its records supersede later batches.
        delta = record.offset_delta.clamp(delta, batch.header.last_offset_delta);
        visit(
            Offset(batch.header.base_offset + i64::from(delta)),
            &record,
            stored,
        );
    }
    Ok(())
}
