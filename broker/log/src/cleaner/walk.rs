//! Going through the batches of a segment and the records of a batch, at the pace that the caller allows.
//!
//! Must not: give a batch that is out of its place, or keep a file of the log open for others.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use wire::batch::{Batch, BatchError, Record};

use crate::errors::{CleaningStop, LogFault};
use crate::segment::{ReadAhead, ScanStop, Scanner, Segment};
use ids::Offset;

/// Says whether a cleaning is still wanted. Clones say the same.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    is_called_off: Arc<AtomicBool>,
}

impl Wanted {
    /// The log was cut, configured otherwise, closed or deleted.
    pub fn is_called_off(&self) -> bool {
        self.is_called_off.load(Ordering::Acquire)
    }

    pub(crate) fn call_off(&self) {
        self.is_called_off.store(true, Ordering::Release);
    }

    /// Whether anybody but its maker holds it.
    pub(crate) fn is_held(&self) -> bool {
        1 < Arc::strong_count(&self.is_called_off)
    }

    pub(crate) fn is(&self, other: &Wanted) -> bool {
        Arc::ptr_eq(&self.is_called_off, &other.is_called_off)
    }
}

/// Is told of bytes that were read or written, may take its time, and may end the cleaning.
pub type Pacer<'a> = &'a mut dyn FnMut(u64) -> ControlFlow<()>;

/// Tells a [`Pacer`] after each buffer.
pub(super) struct Pace<'a> {
    pacer: Pacer<'a>,
    wanted: Wanted,
    pub buffer_bytes: u32,
    untold_bytes: u64,
    pub read_bytes: u64,
}

impl<'a> Pace<'a> {
    pub(super) fn new(pacer: Pacer<'a>, wanted: &Wanted, buffer_bytes: u32) -> Pace<'a> {
        Pace {
            pacer,
            wanted: wanted.clone(),
            buffer_bytes,
            untold_bytes: 0,
            read_bytes: 0,
        }
    }

    pub(super) fn moved(&mut self, size_bytes: usize) -> Result<(), CleaningStop> {
        self.untold_bytes += size_bytes as u64;
        match self.untold_bytes < u64::from(self.buffer_bytes) {
            true => Ok(()),
            false => self.tell(),
        }
    }

    pub(super) fn tell(&mut self) -> Result<(), CleaningStop> {
        let goes_on = (self.pacer)(std::mem::take(&mut self.untold_bytes));
        match goes_on.is_break() || self.wanted.is_called_off() {
            true => Err(CleaningStop::CalledOff),
            false => Ok(()),
        }
    }
}

/// A segment that is not written any more.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub segment: Arc<Segment>,
    /// Where the next one begins.
    pub end: Offset,
}

/// The batches of a [`Source`].
pub(super) struct Walk<'a> {
    source: &'a Source,
    scanner: Scanner,
    expected: Offset,
    /// Of the batch that was given last.
    position: u64,
}

impl<'a> Walk<'a> {
    pub(super) fn new(source: &'a Source, pace: &Pace<'_>) -> Result<Walk<'a>, LogFault> {
        let file = &source.segment.log;
        let (size, ahead) = (source.segment.size(), ReadAhead::Bytes(pace.buffer_bytes));
        Ok(Walk {
            source,
            scanner: Scanner::new(file.peek()?, file.path().to_owned(), 0, u64::from(size), ahead),
            expected: source.segment.base,
            position: 0,
        })
    }

    /// The checksum is not looked at.
    pub(super) fn next(&mut self, pace: &mut Pace<'_>) -> Result<Option<Batch>, CleaningStop> {
        let Some((position, batch)) = self.scanner.next_batch().map_err(ScanStop::into_fault)? else {
            return Ok(None);
        };
        self.position = position;
        // No checksum covers the base offset.
        let (first, last) = (batch.header.base_offset, batch.header.last_offset());
        if first < self.expected.0 || last < first || self.source.end.0 <= last {
            return Err(self.damaged(format!("a batch from offset {first} to {last}")));
        }
        self.expected = Offset(last).next();
        pace.read_bytes += batch.bytes.len() as u64;
        pace.moved(batch.bytes.len())?;
        Ok(Some(batch))
    }

    /// Whether the batch that was given last is the last.
    pub(super) fn is_over(&self) -> bool {
        self.scanner.position() == u64::from(self.source.segment.size())
    }

    /// The batch that was given last cannot be read.
    pub(super) fn flawed(&self, error: BatchError) -> CleaningStop {
        match error {
            BatchError::RecordTooLarge { size, limit } => CleaningStop::RecordTooLarge {
                before: self.expected,
                size_bytes: size as u64,
                limit_bytes: limit as u64,
            },
            _ => self.damaged(error.to_string()),
        }
    }

    fn damaged(&self, what: String) -> CleaningStop {
        CleaningStop::Fault(LogFault::Damaged {
            path: self.source.segment.log.path().to_owned(),
            position: self.position,
            what,
        })
    }
}

/// Shows each record of a batch with its offset and its bytes. None that is compressed may have more than `record_bytes_max`.
pub(super) fn each_record(
    batch: &Batch,
    record_bytes_max: usize,
    mut take: impl FnMut(Offset, &Record<'_>, &[u8]),
) -> Result<(), BatchError> {
    if batch.header.record_count == 0 {
        return Ok(());
    }
    // It was taken under a limit of its own, and little of it is in memory at a time.
    let mut records = batch.stream(usize::MAX)?.with_max_record_size(record_bytes_max);
    let mut delta = 0;
    while let Some(next) = records.next_with_bytes() {
        let (record, stored) = next?;
        // A client may number the records of a batch as it likes, and must not outrank later batches by that.
        delta = record.offset_delta.clamp(delta, batch.header.last_offset_delta);
        take(
            Offset(batch.header.base_offset + i64::from(delta)),
            &record,
            stored,
        );
    }
    Ok(())
}
