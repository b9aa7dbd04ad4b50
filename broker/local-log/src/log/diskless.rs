//! The local log of a diskless partition, which caches the object store: reads for the write-ahead log, and flushing and
//! evicting segments.

use std::ops::Range;

use bytes::Bytes;
use host::WallMs;
use ids::Offset;

use super::excerpt::read_checked;
use super::{DeletedSegment, DeletionReason, Log, ReadView};
use crate::errors::LogFault;
use crate::segment::AbortedTxn;

impl ReadView {
    /// Reads the first batches of `offsets` from one segment: up to `max_bytes`, or one larger batch. Returns them with the
    /// offset after them. They need not be committed, and may have no records.
    ///
    /// # Errors
    /// I/O errors; `Corrupt` if a batch is damaged.
    pub fn read_verified(&self, offsets: Range<Offset>, max_bytes: u32) -> Result<(Bytes, Offset), LogFault> {
        self.with_snapshot(|log| {
            let mut index = log.segment_index(offsets.start);
            let mut start = offsets.start;
            loop {
                let next = log.segments.get(index + 1);
                let end = next.map_or(offsets.end, |next| next.base.min(offsets.end));
                let read = read_checked(log, index, &(start..end), max_bytes, |_| true)?;
                // The log of a mirror can have a gap up to the next segment.
                if !read.0.is_empty() || end == offsets.end {
                    return Ok(read);
                }
                index += 1;
                start = end;
            }
        })
    }

    /// Returns the end of the closed segments that are below the high watermark.
    pub fn flushable_end(&self) -> Offset {
        let log = self.current.load();
        log.segments[log.segment_index(log.bounds.high_watermark)].base
    }

    /// Returns the aborted transactions that began below `began_below` and whose markers are at or after `from`. Returns
    /// `None` if the log no longer has that offset.
    ///
    /// # Errors
    /// I/O errors.
    pub fn aborts_from(
        &self,
        from: Offset,
        began_below: Offset,
    ) -> Result<Option<Vec<AbortedTxn>>, LogFault> {
        let aborted = self.with_snapshot(|log| log.committed_aborts(from, began_below))?;
        Ok((self.local_start() <= from).then_some(aborted))
    }
}

impl Log {
    /// Commits the log that a takeover has rebuilt, and raises its start to at least `log_start`.
    ///
    /// # Errors
    /// I/O errors. The offsets may have moved all the same.
    pub fn end_takeover(&mut self, log_start: Offset) -> Result<(), LogFault> {
        let end = self.bounds.log_end;
        self.publish(end, self.last_stable_offset(end));
        self.raise_log_start(log_start)
    }

    /// Closes the active segment unless it is empty, so that it can be flushed.
    ///
    /// # Errors
    /// I/O errors.
    pub fn roll_for_flush(&mut self, now: WallMs) -> Result<(), LogFault> {
        if self.active_segment().base < self.bounds.log_end {
            self.roll(self.bounds.log_end, now)
        } else {
            Ok(())
        }
    }

    /// Deletes the segments that the remote log has. The caller removes the files, as after retention. Only a pointer that
    /// was committed since the last rollback proves that.
    ///
    /// # Errors
    /// I/O errors.
    pub fn evict_flushed(&mut self) -> Result<Vec<DeletedSegment>, LogFault> {
        let flushed = self
            .config
            .remote
            .filter(|remote| !remote.is_stale)
            .map_or(Offset::ZERO, |remote| remote.end);
        let end = flushed.max(self.bounds.log_start).min(self.bounds.high_watermark);
        let count = self.segments[1..].partition_point(|next| next.base <= end);
        self.delete_first_segments(vec![DeletionReason::LocalRetention; count])
    }
}
