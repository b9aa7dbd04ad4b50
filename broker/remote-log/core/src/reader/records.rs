//! Finds remote record batches by offset and by timestamp, and downloads ahead of sequential readers.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::Offset;
use local_log::BatchBuffer;

use super::{RemoteBatches, RemoteReader};
use crate::cache::{Block, Part, PartKey, PartKind, RemoteError};
use crate::format::{Chunk, SegmentEntry, SegmentIndex};
use crate::keys::ObjectKind;

/// The number of blocks that may be ahead of one reader. It limits the requests when segments are small.
const BLOCKS_AHEAD_MAX: usize = 4;

/// One reader takes at most this fraction of the spare memory, so that downloads shrink when there are many readers.
const SPARE_MEMORY_DIVISOR: u64 = 4;

/// The result of a read by offset.
#[derive(Clone, Debug)]
pub enum RemoteRead {
    Batches(RemoteBatches),
    /// The offset is below the log start offset.
    Deleted,
    /// Earlier compaction left no remote batch at or after the offset. The local log continues at this one.
    ContinuesLocally(Offset),
}

/// A chunk of a segment.
struct Location {
    segment: SegmentEntry,
    index: Arc<SegmentIndex>,
    chunk: usize,
}

impl Location {
    fn chunk(&self) -> &Chunk {
        &self.index.chunks[self.chunk]
    }

    /// Returns the offset after the chunks that end at or before a position.
    fn offset_at(&self, position: u64) -> Offset {
        let last = self
            .index
            .chunks
            .iter()
            .rfind(|chunk| chunk.positions.end <= position);
        last.map_or(self.segment.summary.start, |chunk| chunk.end)
    }
}

impl RemoteReader<'_> {
    /// Returns the batches from the one that contains `from`. `wanted_bytes` is how much of them the caller will use.
    ///
    /// # Errors
    /// A [`RemoteError`].
    pub fn read(&mut self, from: Offset, wanted_bytes: u32) -> Result<RemoteRead, RemoteError> {
        if from < self.log.start {
            return Ok(RemoteRead::Deleted);
        }
        if self.log.end <= from {
            return Err(RemoteError::Pending);
        }
        let Some(location) = self.locate(from..self.log.end, i64::MIN)? else {
            return Ok(RemoteRead::ContinuesLocally(self.log.end));
        };
        let first_window = self.cache.settings.download_bytes_min;
        // A reader that has overtaken its read-ahead does not start small again.
        let window_bytes = self
            .cache
            .sequential_window(self.partition, from)
            .and_then(|window| self.affordable(window));
        let block = self.block(&location, window_bytes.unwrap_or(first_window))?;
        let later_aborts = self.aborts_after(location.segment.summary.end)?;
        let next = location.offset_at(block.position + block.bytes.len() as u64);
        let next_window = block
            .window_bytes
            .saturating_mul(2)
            .min(self.cache.settings.download_bytes_max);
        let buffer = from_chunk(&block, location.chunk());
        let first = buffer
            .headers()
            .find(|(_, header)| from.0 <= header.last_offset());
        let (skipped, header) = first.ok_or_else(|| self.damaged(&location.segment))?;
        let buffer = BatchBuffer(buffer.0.slice(skipped..));
        let unread = buffer
            .0
            .len()
            .saturating_sub(header.size().max(wanted_bytes as usize));
        if unread == 0 {
            let key = PartKey {
                position: block.position,
                ..self.chunk_key(&location)
            };
            self.cache.mark_consumed(key, next, next_window, self.now);
        }
        if first_window < block.window_bytes || 2 * unread < block.bytes.len() {
            // The reader gets any error when it arrives there.
            let _ = self.read_ahead(next, next_window);
        }
        Ok(RemoteRead::Batches(RemoteBatches {
            buffer,
            end: next,
            segment_end: location.segment.summary.end,
            index: location.index,
            later_aborts,
            unflushed_from: self.is_diskless.then_some(self.log.end),
        }))
    }

    /// Returns the first chunk in `offsets` that has a timestamp of at least `timestamp`, and the offset after it. The
    /// caller searches it, and continues at that offset if the matching records are before `offsets`.
    ///
    /// # Errors
    /// A [`RemoteError`].
    pub fn chunk_for_timestamp(
        &mut self,
        offsets: Range<Offset>,
        timestamp: i64,
    ) -> Result<Option<(BatchBuffer, Offset)>, RemoteError> {
        if self.log.end.max(self.log.start) < offsets.end {
            return Err(RemoteError::Pending);
        }
        if !self.may_have_timestamp(timestamp) {
            return Ok(None);
        }
        let Some(location) = self.locate(offsets, timestamp)? else {
            return Ok(None);
        };
        let mut buffer = from_chunk(
            &self.block(&location, self.cache.settings.chunk_bytes)?,
            location.chunk(),
        );
        buffer.0.truncate(location.chunk().size_bytes() as usize);
        Ok(Some((buffer, location.chunk().end)))
    }

    fn locate(
        &mut self,
        mut offsets: Range<Offset>,
        timestamp: i64,
    ) -> Result<Option<Location>, RemoteError> {
        while let Some(segment) = self.find_segment(
            |summary| {
                offsets.start < summary.end
                    && summary.start < offsets.end
                    && timestamp <= summary.max_timestamp
            },
            |segment| segment.summary.size_bytes > 0,
        )? {
            let index = self.index(&segment)?;
            let is_wanted = |chunk: &Chunk| offsets.start < chunk.end && timestamp <= chunk.max_timestamp;
            if let Some(chunk) = index.chunks.iter().position(is_wanted) {
                return Ok(Some(Location {
                    segment,
                    index,
                    chunk,
                }));
            }
            offsets.start = segment.summary.end;
        }
        Ok(None)
    }

    /// Returns the block that contains a chunk. A new download starts at the chunk and covers `window_bytes`.
    fn block(&mut self, location: &Location, window_bytes: u32) -> Result<Block, RemoteError> {
        let start = location.chunk().positions.start;
        let later = &location.index.chunks[location.chunk..];
        let count = later
            .partition_point(|chunk| chunk.positions.start - start < window_bytes.into())
            .max(1);
        let kind = PartKind::Batches {
            chunks: later[..count].to_vec(),
            window_bytes,
        };
        match self.get_of_segment(&location.segment, start..later[count - 1].positions.end, kind)? {
            Part::Batches(block) => Ok(block),
            _ => Err(self.damaged(&location.segment)),
        }
    }

    /// Requests `window_bytes` from `from` on, and the index that the download after those needs.
    fn read_ahead(&mut self, mut from: Offset, window_bytes: u32) -> Result<(), RemoteError> {
        let mut bytes_ahead = 0;
        for _ in 0..BLOCKS_AHEAD_MAX {
            let Some(location) = self.locate(from..self.log.end, i64::MIN)? else {
                break;
            };
            if u64::from(window_bytes) <= bytes_ahead {
                break;
            }
            let key = self.chunk_key(&location);
            if self.cache.block_end(key, self.now).is_none()
                && let Some(size_bytes) = self.affordable(window_bytes)
            {
                let _ = self.block(&location, size_bytes);
            }
            let Some(end) = self.cache.block_end(key, self.now) else {
                break;
            };
            bytes_ahead += end - key.position;
            from = location.offset_at(end);
        }
        Ok(())
    }

    /// Limits a download to this reader's share of the spare memory. Returns `None` if that is below the smallest size.
    fn affordable(&self, window_bytes: u32) -> Option<u32> {
        let share = self.cache.spare_record_bytes(self.now) / SPARE_MEMORY_DIVISOR;
        Some(share.min(window_bytes.into()) as u32)
            .filter(|bytes| *bytes >= self.cache.settings.download_bytes_min)
    }

    fn chunk_key(&self, location: &Location) -> PartKey {
        self.key(
            ObjectKind::Segment.named(location.segment.id),
            location.chunk().positions.start,
        )
    }
}

fn from_chunk(block: &Block, chunk: &Chunk) -> BatchBuffer {
    BatchBuffer(Bytes::from_owner(block.clone()).slice((chunk.positions.start - block.position) as usize..))
}
