//! Record batches in memory, such as a download from the object store, with the same reads as a segment.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::Arc;

use bytes::Bytes;
use host::{File, WallMs};
use ids::Offset;
use wire::batch::{BatchBuilder, BatchError, BatchHeader, Batches};

use super::batch_list::{BatchList, ListLimits, ListedBatch};
use super::file_slice::FileSlice;
use super::view::{FirstBatch, TimestampedOffset, find_record};
use crate::segment::Cached;

/// Consecutive whole batches.
#[derive(Clone, Debug, Default)]
pub struct BatchBuffer(pub Bytes);

impl BatchBuffer {
    /// Returns one batch that has no record, producer or leader epoch.
    #[must_use]
    pub fn empty_batch(offset: Offset) -> Self {
        Self(BatchBuilder::empty_at(offset.0))
    }

    /// Returns the position and the header of each batch.
    pub fn headers(&self) -> impl Iterator<Item = (usize, BatchHeader)> {
        let mut next = 0;
        std::iter::from_fn(move || {
            let position = next;
            let header = BatchHeader::parse(self.0.get(next..)?).ok()?;
            next += header.size();
            (next <= self.0.len()).then_some((position, header))
        })
    }

    /// Returns the first batches below `upto` within the size limit, and the offset after them.
    pub fn read(&self, upto: Offset, max_bytes: u32, first: FirstBatch) -> Option<(FileSlice, Offset)> {
        let (position, last) = self.within(upto, max_bytes, first).last()?;
        Some((
            self.slice(position + last.size())?,
            Offset(last.last_offset()).next(),
        ))
    }

    /// Like [`super::ReadView::list_batches`], if the log has no batch between `offsets.start` and this buffer.
    pub fn list_batches(&self, offsets: Range<Offset>, limits: ListLimits) -> BatchList {
        let first = self.slice(0);
        let start = first.as_ref().map_or(offsets.start, |header| {
            header.base_offset.min(offsets.end).max(offsets.start)
        });
        let batches: Vec<_> = self
            .within(offsets.end, limits.bytes_max, limits.first)
            .take_while(|(_, header)| header.base_offset < start.0.saturating_add(limits.offsets_max))
            .map(|(position, header)| ListedBatch {
                header,
                position: position as u64,
            })
            .collect();
        let end = batches.last().map_or(start, |last| last.offsets().end);
        BatchList { batches, end, first }
    }

    /// Returns the first record at or after `lowest` whose timestamp is at least `timestamp`.
    ///
    /// # Errors
    /// A batch cannot be decoded.
    pub fn offset_for_timestamp(
        &self,
        timestamp: i64,
        lowest: Offset,
    ) -> Result<Option<TimestampedOffset>, BatchError> {
        for batch in Batches::new(self.0.clone()) {
            let batch = batch?;
            if timestamp <= batch.header.max_timestamp
                && let Some(found) = find_record(&batch, lowest, |time| timestamp <= time)?
            {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn within(
        &self,
        upto: Offset,
        max_bytes: u32,
        first: FirstBatch,
    ) -> impl Iterator<Item = (usize, BatchHeader)> {
        self.headers().take_while(move |(position, header)| {
            let fits = position + header.size() <= max_bytes as usize
                || (*position == 0 && first == FirstBatch::Always);
            fits && header.last_offset() < upto.0
        })
    }

    fn slice(&self, size_bytes: usize) -> Option<FileSlice> {
        Some(FileSlice {
            file: Arc::new(self.clone()),
            position: 0,
            size_bytes: size_bytes as u32,
            base_offset: Offset(self.headers().next()?.1.base_offset),
            is_in_older_segment: true,
            holes: Vec::new(),
            cached: Cached::Unknown,
            check: None,
        })
    }
}

fn unsupported<T>() -> io::Result<T> {
    Err(io::ErrorKind::Unsupported.into())
}

/// A read-only file, so that a response sends remote and local records in the same way.
impl File for BatchBuffer {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        io::Read::read(&mut self.0.get(at as usize..).unwrap_or_default(), buf)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.len() as u64)
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        unsupported()
    }

    fn write_vectored_at(&self, _: &[IoSlice<'_>], _: u64) -> io::Result<()> {
        unsupported()
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        unsupported()
    }

    fn allocate(&self, _: u64, _: u64) -> io::Result<()> {
        unsupported()
    }

    fn sync_data(&self) -> io::Result<()> {
        unsupported()
    }

    fn sync_all(&self) -> io::Result<()> {
        unsupported()
    }

    fn modified(&self) -> io::Result<WallMs> {
        unsupported()
    }

    fn set_modified(&self, _: WallMs) -> io::Result<()> {
        unsupported()
    }
}
