//! Going through the batches of a segment and the records of a batch, at the pace that the caller allows.
//!
//! Must not: give a batch that is out of its place, or keep a file of the log open for others.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use wire::batch::{Batch, BatchError, Record};

use crate::errors::{CleaningError, LogFault};
use crate::segment::{BatchScanner, ReadAhead, ScanError, Segment};
use ids::Offset;

/// Says whether a cleaning is still wanted. Clones say the same.
#[derive(Clone, Debug, Default)]
pub struct CancelToken {
    is_cancelled: Arc<AtomicBool>,
}

impl CancelToken {
    /// The log was cut, configured otherwise, closed or deleted.
    pub fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Acquire)
    }

    pub(crate) fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Release);
    }

    /// Whether anybody but its maker holds it.
    pub(crate) fn is_shared(&self) -> bool {
        1 < Arc::strong_count(&self.is_cancelled)
    }

    pub(crate) fn ptr_eq(&self, other: &CancelToken) -> bool {
        Arc::ptr_eq(&self.is_cancelled, &other.is_cancelled)
    }
}

/// Is told of bytes that were read or written, may take its time, and may end the cleaning.
pub type ThrottleFn<'a> = &'a mut dyn FnMut(u64) -> ControlFlow<()>;

/// Tells a [`ThrottleFn`] after each buffer.
pub(super) struct Throttler<'a> {
    throttle: ThrottleFn<'a>,
    cancel_token: CancelToken,
    pub buffer_bytes: u32,
    unreported_bytes: u64,
    pub read_bytes: u64,
}

impl<'a> Throttler<'a> {
    pub(super) fn new(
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
        match self.unreported_bytes < u64::from(self.buffer_bytes) {
            true => Ok(()),
            false => self.report(),
        }
    }

    pub(super) fn report(&mut self) -> Result<(), CleaningError> {
        let flow = (self.throttle)(std::mem::take(&mut self.unreported_bytes));
        match flow.is_break() || self.cancel_token.is_cancelled() {
            true => Err(CleaningError::Cancelled),
            false => Ok(()),
        }
    }
}

/// A segment that is not written any more.
#[derive(Clone, Debug)]
pub(crate) struct SourceSegment {
    pub segment: Arc<Segment>,
    /// Where the next one begins.
    pub end: Offset,
}

/// The batches of a [`SourceSegment`].
pub(super) struct SegmentReader<'a> {
    source: &'a SourceSegment,
    scanner: BatchScanner,
    next_offset: Offset,
    /// Of the batch that was given last.
    position: u64,
}

impl<'a> SegmentReader<'a> {
    pub(super) fn new(
        source: &'a SourceSegment,
        throttler: &Throttler<'_>,
    ) -> Result<SegmentReader<'a>, LogFault> {
        let file = &source.segment.log;
        let (size, read_ahead) = (source.segment.size(), ReadAhead::Bytes(throttler.buffer_bytes));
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

    /// The checksum is not looked at.
    pub(super) fn next_batch(
        &mut self,
        throttler: &mut Throttler<'_>,
    ) -> Result<Option<Batch>, CleaningError> {
        let Some((position, batch)) = self.scanner.next_batch().map_err(ScanError::into_fault)? else {
            return Ok(None);
        };
        self.position = position;
        // No checksum covers the base offset.
        let (first, last) = (batch.header.base_offset, batch.header.last_offset());
        if first < self.next_offset.0 || last < first || self.source.end.0 <= last {
            return Err(
                self.corruption_error(format!("a batch has the invalid offset range {first} to {last}"))
            );
        }
        self.next_offset = Offset(last).next();
        throttler.read_bytes += batch.bytes.len() as u64;
        throttler.record_bytes(batch.bytes.len())?;
        Ok(Some(batch))
    }

    /// Whether the batch that was given last is the last.
    pub(super) fn is_at_end(&self) -> bool {
        self.scanner.position() == u64::from(self.source.segment.size())
    }

    /// The batch that was given last cannot be read.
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

/// Shows each record of a batch with its offset and its bytes. None that is compressed may have more than `record_bytes_max`.
pub(super) fn for_each_record(
    batch: &Batch,
    max_record_bytes: usize,
    mut visit: impl FnMut(Offset, &Record<'_>, &[u8]),
) -> Result<(), BatchError> {
    if batch.header.record_count == 0 {
        return Ok(());
    }
    // It was taken under a limit of its own, and little of it is in memory at a time.
    let mut records = batch.stream(usize::MAX)?.with_max_record_size(max_record_bytes);
    let mut delta = 0;
    while let Some(next) = records.next_with_bytes() {
        let (record, stored) = next?;
        // A client may number the records of a batch as it likes, and must not outrank later batches by that.
        delta = record.offset_delta.clamp(delta, batch.header.last_offset_delta);
        visit(
            Offset(batch.header.base_offset + i64::from(delta)),
            &record,
            stored,
        );
    }
    Ok(())
}
