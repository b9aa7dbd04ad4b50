//! The result of a read: bytes of a segment file that the kernel can send directly.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use host::File;
use ids::Offset;

use super::slice_check::SliceCheck;
use crate::segment::Cached;

/// A range of a segment file that is ready to send.
///
/// A truncation may shorten the file while it is being sent. Only uncommitted offsets are ever truncated.
#[derive(Clone, Debug)]
#[doc(alias = "FileRecords")]
pub struct FileSlice {
    /// The segment's file; it stays readable after the segment is deleted.
    pub file: Arc<dyn File>,
    pub position: u64,
    /// The number of bytes to send. The limit may cut the last batch short (L-45).
    pub size_bytes: u32,
    /// The base offset of the first batch.
    pub base_offset: Offset,
    /// True if the reader's bound is in a later segment. Waiting for more bytes cannot make this slice longer (F-13).
    pub is_in_older_segment: bool,
    /// The positions that are left out, in order.
    pub(super) holes: Vec<Range<u64>>,
    pub cached: Cached,
    /// `None` if the bytes are not in a page cache, and so cannot change before they are sent.
    pub check: Option<Arc<SliceCheck>>,
}

impl FileSlice {
    /// Returns the position after the slice.
    pub(super) fn end(&self) -> u64 {
        let left_out: u64 = self.holes.iter().map(|hole| hole.end - hole.start).sum();
        self.position + u64::from(self.size_bytes) + left_out
    }

    /// Leaves out a range that follows all earlier holes.
    pub(super) fn leave_out(&mut self, range: Range<u64>) {
        self.cached = Cached::Unknown;
        self.size_bytes -= (range.end - range.start) as u32;
        match self.holes.last_mut() {
            Some(last) if last.end == range.start => last.end = range.end,
            _ => self.holes.push(range),
        }
    }

    /// Returns the ranges of the file to send, in order. Usually there is one.
    pub fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        let starts = [self.position]
            .into_iter()
            .chain(self.holes.iter().map(|hole| hole.end));
        let ends = self.holes.iter().map(|hole| hole.start).chain([self.end()]);
        starts
            .zip(ends)
            .map(|(start, end)| start..end)
            .filter(|range| !range.is_empty())
    }

    /// Copies the bytes into memory.
    ///
    /// # Errors
    /// I/O errors; `UnexpectedEof` if the file was truncated meanwhile.
    pub fn read(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.size_bytes as usize];
        let mut filled = 0;
        for range in self.ranges() {
            let size = (range.end - range.start) as usize;
            self.file
                .read_exact_at(&mut bytes[filled..filled + size], range.start)?;
            if let Some(check) = &self.check {
                check.confirm(&*self.file, range)?;
            }
            filled += size;
        }
        Ok(bytes)
    }
}
