//! Verifies the bytes of a read unless they are still those that this process wrote.
//!
//! A reader gets the batches before a damaged one, and an error when it reaches that one.

use std::ops::Range;

use host::File;
use ids::Offset;

use super::view::LogSnapshot;
use crate::segment::{BatchLocation, Cached, Cursor, Expectation, ScanError, Verifier};

/// The part of a read that may be sent.
pub(super) struct CheckedBytes {
    pub size_bytes: u32,
    pub cached: Cached,
}

impl LogSnapshot {
    /// Returns the offset below which the batches of a segment end.
    pub(super) fn segment_end(&self, index: usize) -> Offset {
        let next = self.segments.get(index + 1);
        next.map_or(self.bounds.log_end, |next| next.base)
    }

    pub(super) fn expectation(&self, index: usize) -> Expectation<'_> {
        Expectation {
            end: self.segment_end(index),
            epochs: &self.epochs,
        }
    }

    /// Checks `size_bytes` from the batch `first` on. A batch that they cut short is not checked, because clients drop it.
    pub(super) fn check_bytes(
        &self,
        index: usize,
        file: &dyn File,
        first: BatchLocation,
        size_bytes: u32,
    ) -> Result<CheckedBytes, ScanError> {
        let segment = &self.segments[index];
        let cached = segment.cached(first.position, size_bytes);
        let is_as_written = segment.is_as_written(file, first.position, size_bytes, &cached);
        #[cfg(feature = "mutants")]
        let is_as_written = is_as_written || crate::mutants::reads_not_verified();
        let size_bytes = if is_as_written {
            size_bytes
        } else {
            let positions = first.position..first.position + size_bytes;
            self.verified_end(index, file, positions, first.base)? - first.position
        };
        Ok(CheckedBytes {
            size_bytes,
            cached: match cached {
                Cached::Unknown => Cached::PageCache,
                known => known,
            },
        })
    }

    fn verified_end(
        &self,
        index: usize,
        file: &dyn File,
        positions: Range<u32>,
        first: Offset,
    ) -> Result<u32, ScanError> {
        let path = self.segments[index].log.path();
        let mut verifier = Verifier::new(file, path, self.segment_size(index), self.expectation(index))
            .reading_up_to(positions.end);
        let mut cursor = Cursor {
            position: positions.start,
            offset: first,
        };
        while cursor.position < positions.end {
            let next = verifier.header(cursor).and_then(|header| {
                if positions.end - cursor.position < header.size() as u32 {
                    return Ok(None);
                }
                verifier.verify(cursor.position, &header, |_| {}).map(Some)
            });
            match next {
                Ok(Some(next)) => cursor = next,
                Ok(None) => break,
                Err(ScanError::Corrupt { .. }) if positions.start < cursor.position => {
                    return Ok(cursor.position);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(positions.end)
    }
}
