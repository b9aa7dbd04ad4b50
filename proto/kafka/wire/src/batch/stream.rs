//! Reads the records of a batch during decompression, so that memory use depends on the codec's block size and not on
//! the batch.
//!
//! This module must not check more than [`super::RecordIter`] checks for the same bytes.

use super::error::BatchError;
use super::record::{Cursor, Record, record};
use crate::codec::{Codec, CodecError, Decompressor};
use crate::varint;

/// The fields of a record that are kept when its contents are skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordSummary {
    /// Relative to the batch's base timestamp, in ms.
    pub timestamp_delta: i64,
    /// Relative to the batch's base offset.
    pub offset_delta: i32,
    /// `None` for a null key.
    pub key_size: Option<usize>,
}

/// A callback that receives the bytes as they are decompressed.
type ChunkObserver<'a> = &'a mut dyn FnMut(&[u8]);

/// A stream of as many records as the batch header declares. Missing or malformed records and trailing bytes give an
/// error, which ends the stream.
pub struct RecordStream<'a> {
    chunks: ChunkBuffer<'a>,
    index: usize,
    count: usize,
    done: bool,
    record_size_max: usize,
}

impl<'a> RecordStream<'a> {
    pub(super) fn new(codec: Codec, stored: &'a [u8], count: i32, budget: usize) -> RecordStream<'a> {
        RecordStream {
            chunks: ChunkBuffer::new(codec, stored, budget),
            index: 0,
            count: usize::try_from(count).unwrap_or(0),
            done: false,
            record_size_max: usize::MAX,
        }
    }

    /// Limits the decompressed size of a single record.
    #[must_use]
    pub fn with_max_record_size(mut self, size: usize) -> RecordStream<'a> {
        self.record_size_max = size;
        self
    }

    /// Passes all decompressed bytes to `observer`, in order, before their records are returned.
    #[must_use]
    pub fn with_observer(mut self, observer: ChunkObserver<'a>) -> RecordStream<'a> {
        if self.chunks.decompressor.is_none() {
            observer(self.chunks.stored);
        }
        self.chunks.observer = Some(observer);
        self
    }

    /// Returns a summary of the next record. The contents are skipped, so a large record needs no memory.
    pub fn next_summary(&mut self) -> Option<Result<RecordSummary, BatchError>> {
        if !self.has_next() {
            return self.finish();
        }
        let buffered = self.chunks.buffered();
        let mut whole = Cursor { bytes: buffered };
        let summary = match record(&mut whole) {
            Ok(record) => {
                let size = buffered.len().saturating_sub(whole.bytes.len());
                let summary = RecordSummary::from_record(&record);
                self.chunks.consume(size);
                Ok(summary)
            }
            // The record may continue in the next chunk.
            Err(_) => SpanningRecord::read(&mut self.chunks),
        };
        Some(self.advance_index(summary))
    }

    /// Returns the next record. Memory use grows to the size of the largest record.
    pub fn next_record(&mut self) -> Option<Result<Record<'_>, BatchError>> {
        self.next_with_bytes().map(|next| next.map(|(record, _)| record))
    }

    /// Returns the next record together with its complete encoding.
    pub fn next_with_bytes(&mut self) -> Option<Result<(Record<'_>, &[u8]), BatchError>> {
        if !self.has_next() {
            return self.finish();
        }
        let buffered = self.chunks.buffer_record(self.record_size_max);
        let index = self.index;
        self.index = index.wrapping_add(1);
        self.done = true;
        let size = match buffered {
            Ok(size) => size,
            Err(error) => return Some(Err(error.into_batch_error(index))),
        };
        let bytes = self.chunks.take(size);
        let record = record(&mut Cursor { bytes }).map_err(|what| BatchError::Record { index, what });
        self.done = record.is_err();
        Some(record.map(|record| (record, bytes)))
    }

    fn has_next(&self) -> bool {
        !self.done && self.index < self.count
    }

    /// Checks that no bytes follow the last record.
    fn finish<T>(&mut self) -> Option<Result<T, BatchError>> {
        if std::mem::replace(&mut self.done, true) {
            return None;
        }
        match self.chunks.fill() {
            Ok(()) => {
                let trailing = self.chunks.buffered().len();
                (trailing > 0).then_some(Err(BatchError::TrailingBytes(trailing)))
            }
            Err(error) => Some(Err(error.into())),
        }
    }

    fn advance_index<T>(&mut self, read: Result<T, RecordError>) -> Result<T, BatchError> {
        let index = self.index;
        self.index = index.wrapping_add(1);
        self.done = read.is_err();
        read.map_err(|error| error.into_batch_error(index))
    }
}

impl RecordSummary {
    fn from_record(record: &Record<'_>) -> RecordSummary {
        RecordSummary {
            timestamp_delta: record.timestamp_delta,
            offset_delta: record.offset_delta,
            key_size: record.key.map(<[u8]>::len),
        }
    }
}

/// The reason why a record cannot be read.
enum RecordError {
    Codec(CodecError),
    Record(&'static str),
    TooLarge { size: usize, limit: usize },
}

impl RecordError {
    fn into_batch_error(self, index: usize) -> BatchError {
        match self {
            RecordError::Codec(error) => error.into(),
            RecordError::Record(what) => BatchError::Record { index, what },
            RecordError::TooLarge { size, limit } => BatchError::RecordTooLarge { size, limit },
        }
    }
}

impl From<CodecError> for RecordError {
    fn from(error: CodecError) -> RecordError {
        RecordError::Codec(error)
    }
}

const TRUNCATED: &str = "the record is truncated";

/// Decompressed bytes that are not read yet. Uncompressed input is used in place.
struct ChunkBuffer<'a> {
    stored: &'a [u8],
    /// `None` for uncompressed input.
    decompressor: Option<Decompressor<'a>>,
    chunk: Vec<u8>,
    /// The read position in `chunk`.
    position: usize,
    observer: Option<ChunkObserver<'a>>,
}

impl<'a> ChunkBuffer<'a> {
    fn new(codec: Codec, stored: &'a [u8], budget: usize) -> ChunkBuffer<'a> {
        let decompressor = (codec != Codec::None).then(|| Decompressor::new(codec, stored, budget));
        ChunkBuffer {
            stored,
            decompressor,
            chunk: Vec::new(),
            position: 0,
            observer: None,
        }
    }

    fn buffered(&self) -> &[u8] {
        match self.decompressor {
            None => self.stored,
            Some(_) => &self.chunk[self.position..],
        }
    }

    /// Skips buffered bytes.
    fn consume(&mut self, size: usize) {
        match self.decompressor {
            None => self.stored = &self.stored[size..],
            Some(_) => self.position = self.position.saturating_add(size),
        }
    }

    /// Refills the buffer if it is empty. It stays empty at the end of the input.
    fn fill(&mut self) -> Result<(), CodecError> {
        if self.buffered().is_empty() {
            self.chunk.clear();
            self.position = 0;
            self.read_chunk()?;
        }
        Ok(())
    }

    fn read_chunk(&mut self) -> Result<(), CodecError> {
        let Some(decompressor) = &mut self.decompressor else {
            return Ok(());
        };
        let before = self.chunk.len();
        decompressor.append_next(&mut self.chunk)?;
        if let Some(observer) = &mut self.observer {
            observer(&self.chunk[before..]);
        }
        Ok(())
    }

    /// Buffers the whole next record, and returns its size including the length field.
    fn buffer_record(&mut self, limit: usize) -> Result<usize, RecordError> {
        loop {
            let buffered = self.buffered();
            let size = match varint::read_i32(buffered) {
                Ok((size, field)) => {
                    let size =
                        usize::try_from(size).map_err(|_| RecordError::Record("negative record size"))?;
                    size.saturating_add(field)
                }
                Err(varint::BadVarint::Truncated) => buffered.len().saturating_add(1),
                Err(varint::BadVarint::TooWide) => return Err(RecordError::Record("invalid varint")),
            };
            if size <= buffered.len() {
                return Ok(size);
            }
            if size > limit && self.decompressor.is_some() {
                return Err(RecordError::TooLarge { size, limit });
            }
            let buffered_len = buffered.len();
            self.chunk.drain(..self.position);
            self.position = 0;
            self.read_chunk()?;
            if self.buffered().len() == buffered_len {
                return Err(RecordError::Record(TRUNCATED));
            }
        }
    }

    /// Consumes and returns buffered bytes.
    fn take(&mut self, size: usize) -> &[u8] {
        match self.decompressor {
            None => {
                let (taken, rest) = self.stored.split_at(size);
                self.stored = rest;
                taken
            }
            Some(_) => {
                let start = self.position;
                self.position = start.saturating_add(size);
                &self.chunk[start..self.position]
            }
        }
    }
}

/// A reader for a record that spans chunks. It skips the contents and checks only their sizes.
struct SpanningRecord<'p, 'a> {
    chunks: &'p mut ChunkBuffer<'a>,
    /// The remaining bytes of the record, by its declared size.
    left: usize,
}

impl<'p, 'a> SpanningRecord<'p, 'a> {
    fn read(chunks: &'p mut ChunkBuffer<'a>) -> Result<RecordSummary, RecordError> {
        // The length varint has at most five bytes.
        let mut record = SpanningRecord { chunks, left: 5 };
        let size = record.varint()?;
        record.left = usize::try_from(size).map_err(|_| RecordError::Record("negative record size"))?;
        record.skip(1)?;
        let timestamp_delta = record.varlong()?;
        let offset_delta = record.varint()?;
        let key_size = record.skip_nullable()?;
        record.skip_nullable()?;
        let headers = usize::try_from(record.varint()?);
        for _ in 0..headers.map_err(|_| RecordError::Record("negative header count"))? {
            let key = record.skip_nullable()?;
            key.ok_or(RecordError::Record("null header key"))?;
            record.skip_nullable()?;
        }
        if record.left > 0 {
            return Err(RecordError::Record("trailing bytes after the last field"));
        }
        Ok(RecordSummary {
            timestamp_delta,
            offset_delta,
            key_size,
        })
    }

    fn skip(&mut self, size: usize) -> Result<(), RecordError> {
        self.left = self
            .left
            .checked_sub(size)
            .ok_or(RecordError::Record(TRUNCATED))?;
        let mut size = size;
        while size > 0 {
            self.chunks.fill()?;
            let step = size.min(self.chunks.buffered().len());
            if step == 0 {
                return Err(RecordError::Record(TRUNCATED));
            }
            self.chunks.consume(step);
            size = size.saturating_sub(step);
        }
        Ok(())
    }

    fn skip_nullable(&mut self) -> Result<Option<usize>, RecordError> {
        let Ok(size) = usize::try_from(self.varint()?) else {
            return Ok(None);
        };
        self.skip(size)?;
        Ok(Some(size))
    }

    fn varint(&mut self) -> Result<i32, RecordError> {
        let (bytes, size) = self.varint_bytes()?;
        let (value, _) =
            varint::read_i32(&bytes[..size]).map_err(|_| RecordError::Record("invalid varint"))?;
        Ok(value)
    }

    fn varlong(&mut self) -> Result<i64, RecordError> {
        let (bytes, size) = self.varint_bytes()?;
        let (value, _) =
            varint::read_i64(&bytes[..size]).map_err(|_| RecordError::Record("invalid varint"))?;
        Ok(value)
    }

    /// Reads the bytes of one varint, at most ten.
    fn varint_bytes(&mut self) -> Result<([u8; 10], usize), RecordError> {
        let mut bytes = [0; 10];
        for (at, byte) in bytes.iter_mut().enumerate() {
            self.chunks.fill()?;
            *byte = *self
                .chunks
                .buffered()
                .first()
                .ok_or(RecordError::Record(TRUNCATED))?;
            self.skip(1)?;
            if *byte < 0x80 {
                return Ok((bytes, at.saturating_add(1)));
            }
        }
        Err(RecordError::Record("invalid varint"))
    }
}
