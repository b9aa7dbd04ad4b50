//! Reading a log without its owner.
//!
//! A [`ReadView`] shows an immutable snapshot that the owner replaces after each change; readers on any thread never
//! wait for it, and never see half of a change. Must not: change anything.

use std::io;
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use host::File;

use super::validate::record_timestamp;
use crate::errors::{LogFault, ReadError};
use crate::leader_epoch_cache::{EpochEnd, LeaderEpochCache};
use crate::segment::{BatchLocation, ReadAhead, ScanError, Segment};
use ids::{LeaderEpoch, Offset, ProducerId};

/// The offsets that bound a log, as of one moment: `log_start ≤ last_stable ≤ high_watermark ≤ log_end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "LogOffsetSnapshot")]
pub struct LogBounds {
    /// First offset that may be read.
    pub log_start: Offset,
    /// Everything before is decided: no open transaction below.
    pub last_stable: Offset,
    /// Everything before is on every in-sync replica.
    pub high_watermark: Offset,
    /// Behind the last record.
    pub log_end: Offset,
}

/// Whether a read returns its first batch even when it is larger than the limit (F-11).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstBatch {
    /// Yes, whole.
    Always,
    /// No: then nothing is returned.
    WithinLimit,
}

/// A range of a segment file that is ready to be sent.
///
/// A truncation may shorten the file while it is being sent; only offsets that are not committed are ever truncated.
#[derive(Clone, Debug)]
#[doc(alias = "FileRecords")]
pub struct FileSlice {
    /// The segment's file; it stays readable after the segment is deleted.
    pub file: Arc<dyn File>,
    /// First byte.
    pub position: u64,
    /// Bytes; the last batch may be cut off by the limit (L-45).
    pub size_bytes: u32,
    /// Base offset of the first batch: at or below the offset asked for.
    pub base_offset: Offset,
}

impl FileSlice {
    /// Its bytes, copied: for listeners that must encrypt them, and for tests.
    ///
    /// # Errors
    /// The disk's; `UnexpectedEof` if the file was truncated meanwhile.
    pub fn read(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.size_bytes as usize];
        self.file.read_exact_at(&mut bytes, self.position)?;
        Ok(bytes)
    }
}

/// A record found by its time (L-47, L-48).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TimestampAndOffset")]
pub struct TimestampedOffset {
    /// The record's time; −1 is the record's own "none".
    pub timestamp: i64,
    /// Where it is.
    pub offset: Offset,
    /// Epoch of the leader that wrote it.
    pub leader_epoch: Option<LeaderEpoch>,
}

/// A transaction whose records a read-committed reader must skip (F-8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// Who wrote it.
    pub producer: ProducerId,
    /// Its first record.
    pub first_offset: Offset,
}

/// What readers see of a log at one moment.
#[derive(Debug)]
pub(super) struct LogSnapshot {
    /// Oldest first, never empty; the last one is being written.
    pub segments: Arc<[Arc<Segment>]>,
    pub bounds: LogBounds,
    /// Bytes of the last segment that belong to this moment.
    pub end_position: u32,
    pub epochs: Arc<LeaderEpochCache>,
}

/// The reading side of a log. Clones show the same log.
#[derive(Clone, Debug)]
pub struct ReadView {
    pub(super) current: Arc<ArcSwap<LogSnapshot>>,
    pub(super) rename_lock: Arc<Mutex<()>>,
}

impl ReadView {
    /// The bounds now.
    pub fn bounds(&self) -> LogBounds {
        self.current.load().bounds
    }

    /// The leader epochs of this log.
    pub fn epochs(&self) -> Arc<LeaderEpochCache> {
        self.current.load().epochs.clone()
    }

    /// Where `epoch` ended in this log (L-51).
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        let snapshot = self.current.load();
        snapshot.epochs.end_offset_for(epoch, snapshot.bounds.log_end)
    }

    /// Bytes of all segments.
    pub fn size_bytes(&self) -> u64 {
        let snapshot = self.current.load();
        (0..snapshot.segments.len())
            .map(|index| u64::from(snapshot.segment_size(index)))
            .sum()
    }

    /// The bytes from the batch that holds `from`, up to `size_bytes_max` and not beyond the batches before `upto`
    /// (L-44 to L-46, F-11). `None` if there is nothing to read yet, or the first batch does not fit. One answer never
    /// reaches into the next segment.
    ///
    /// # Errors
    /// `OffsetOutOfRange` below the log start or behind the log end; faults of the disk.
    pub fn read(
        &self,
        from: Offset,
        upto: Offset,
        max_bytes: u32,
        first: FirstBatch,
    ) -> Result<Option<FileSlice>, ReadError> {
        self.with_snapshot(|snapshot| {
            let LogBounds {
                log_start, log_end, ..
            } = snapshot.bounds;
            if from < log_start || log_end < from {
                return Ok(Err(ReadError::OffsetOutOfRange {
                    requested: from,
                    log_start,
                    log_end,
                }));
            }
            snapshot.read(from, upto.min(log_end), max_bytes, first).map(Ok)
        })?
    }

    /// The first record before `upto`, at or behind the log start, whose time is at least `timestamp`.
    ///
    /// # Errors
    /// Faults of the disk; `Damaged` if a batch cannot be decoded.
    pub fn offset_for_timestamp(
        &self,
        timestamp: i64,
        upto: Offset,
    ) -> Result<Option<TimestampedOffset>, LogFault> {
        self.with_snapshot(|snapshot| snapshot.offset_for_timestamp(timestamp, upto))
    }

    /// The first record with the largest time, if it lies before `upto`; `None` in a log without records (L-48).
    ///
    /// # Errors
    /// As [`ReadView::offset_for_timestamp`].
    pub fn max_timestamp(&self, upto: Offset) -> Result<Option<TimestampedOffset>, LogFault> {
        self.with_snapshot(|snapshot| snapshot.max_timestamp(upto))
    }

    /// The aborted transactions that may touch records in `[from, upto)`; may name more, never fewer (F-8).
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        upto: Offset,
    ) -> Result<Vec<AbortedTransaction>, LogFault> {
        self.with_snapshot(|snapshot| snapshot.aborted_transactions(from, upto))
    }

    /// The same for a read that was limited in size: what lies far behind its last byte is left out, or a reader that is
    /// catching up would be sent the rest of the list with each answer.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn aborted_in_slice(
        &self,
        slice: &FileSlice,
        from: Offset,
        upto: Offset,
    ) -> Result<Vec<AbortedTransaction>, LogFault> {
        self.with_snapshot(|snapshot| {
            let later = &snapshot.segments[snapshot.segment_index(from)..];
            match later.iter().all(|segment| segment.txn_index.size_bytes() == 0) {
                true => Ok(Vec::new()),
                false => snapshot.aborted_transactions(from, snapshot.upper_bound_offset(slice)?.min(upto)),
            }
        })
    }

    /// Asks the present snapshot, and again if it was replaced while the files under it changed.
    fn with_snapshot<T>(&self, query: impl Fn(&LogSnapshot) -> Result<T, ScanError>) -> Result<T, LogFault> {
        let mut snapshot = self.current.load_full();
        loop {
            let error = match query(&snapshot) {
                Ok(result) => return Ok(result),
                Err(error) => error,
            };
            // A segment that was deleted or cut under an old snapshot looks damaged; under the present one it is.
            snapshot = self.newer_than(&snapshot).ok_or_else(|| error.into_fault())?;
        }
    }

    /// The present snapshot, if it has other segments.
    pub(super) fn newer_than(&self, previous: &LogSnapshot) -> Option<Arc<LogSnapshot>> {
        drop(self.rename_lock.lock());
        Some(self.current.load_full()).filter(|snapshot| !Arc::ptr_eq(&previous.segments, &snapshot.segments))
    }
}

impl LogSnapshot {
    pub(super) fn segment_size(&self, index: usize) -> u32 {
        if index + 1 == self.segments.len() {
            self.end_position
        } else {
            self.segments[index].size()
        }
    }

    /// The segment that holds `offset`, or would.
    pub(super) fn segment_index(&self, offset: Offset) -> usize {
        self.segments
            .partition_point(|segment| segment.base <= offset)
            .saturating_sub(1)
    }

    /// The first batch that ends at or behind `offset`, in whatever segment.
    fn find(&self, offset: Offset) -> Result<Option<(usize, BatchLocation)>, ScanError> {
        for index in self.segment_index(offset)..self.segments.len() {
            if let Some(found) = self.segments[index].find(offset, self.segment_size(index))? {
                return Ok(Some((index, found)));
            }
        }
        Ok(None)
    }

    fn read(
        &self,
        from: Offset,
        upto: Offset,
        max_bytes: u32,
        first: FirstBatch,
    ) -> Result<Option<FileSlice>, ScanError> {
        if upto <= from {
            return Ok(None);
        }
        let Some((index, start)) = self.find(from)? else {
            return Ok(None);
        };
        let segment = &self.segments[index];
        // Compaction may leave nothing between the two offsets.
        let ends_here = self.segments.get(index + 1).is_none_or(|next| upto < next.base);
        let end = match ends_here && upto < self.bounds.log_end {
            true => segment
                .find(upto, self.segment_size(index))?
                .map_or(self.segment_size(index), |batch| batch.position),
            false => self.segment_size(index),
        };
        if end <= start.position {
            return Ok(None);
        }
        let mut size_bytes = (end - start.position).min(max_bytes);
        if size_bytes < start.size {
            match first {
                FirstBatch::WithinLimit => return Ok(None),
                FirstBatch::Always => size_bytes = start.size,
            }
        }
        let file = segment.log.get().map_err(ScanError::Fault)?;
        let position = u64::from(start.position);
        Ok(Some(FileSlice {
            file,
            position,
            size_bytes,
            base_offset: start.base,
        }))
    }

    fn offset_for_timestamp(
        &self,
        timestamp: i64,
        upto: Offset,
    ) -> Result<Option<TimestampedOffset>, ScanError> {
        for (index, segment) in self.segments.iter().enumerate() {
            if segment.max_timestamp().map_err(ScanError::Fault)?.timestamp < timestamp {
                continue;
            }
            // Every batch up to the entry's offset is older than asked for, so the search may begin there.
            let entry = segment
                .indexes()
                .times
                .last_where(|entry| entry.timestamp < timestamp);
            let relative = entry.map_err(ScanError::Fault)?.map_or(0, |entry| entry.relative);
            let start_offset = Offset(segment.base.0 + i64::from(relative)).max(self.bounds.log_start);
            let found = self.search(index, start_offset, self.bounds.log_start, |time| {
                timestamp <= time
            })?;
            if found.is_some() {
                return Ok(found.filter(|record| record.offset < upto));
            }
        }
        Ok(None)
    }

    fn max_timestamp(&self, upto: Offset) -> Result<Option<TimestampedOffset>, ScanError> {
        let mut best: Option<(usize, i64, Offset)> = None;
        for (index, segment) in self.segments.iter().enumerate() {
            let max_time = segment.max_timestamp().map_err(ScanError::Fault)?;
            if 0 < self.segment_size(index) && best.is_none_or(|(_, time, _)| time < max_time.timestamp) {
                best = Some((index, max_time.timestamp, max_time.offset));
            }
        }
        let Some((index, timestamp, offset)) = best else {
            return Ok(None);
        };
        // The peak names the batch's last offset; without any time it names the segment's base. The log start is not
        // asked: Kafka names a deleted record too.
        let found = self.search(index, offset, Offset::ZERO, |time| time == timestamp)?;
        Ok(found.filter(|record| record.offset < upto))
    }

    /// The first record at or behind `lowest` in the batches of a segment from the one that holds `begin`, whose time
    /// satisfies `wanted`.
    fn search(
        &self,
        index: usize,
        start_offset: Offset,
        lowest: Offset,
        matches_time: impl Fn(i64) -> bool,
    ) -> Result<Option<TimestampedOffset>, ScanError> {
        let (segment, size) = (&self.segments[index], self.segment_size(index));
        let Some(start) = segment.find(start_offset, size)? else {
            return Ok(None);
        };
        let mut scanner = segment
            .scan(start.position, size, ReadAhead::Small)
            .map_err(ScanError::Fault)?;
        while let Some((position, batch)) = scanner.next_batch()? {
            let path = segment.log.path();
            let bad = |e: wire::batch::BatchError| ScanError::Corrupt {
                path: path.to_owned(),
                position,
                reason: e.to_string(),
            };
            if batch.header.record_count == 0 {
                continue;
            }
            let mut records = batch.stream(MAX_DECODE_BYTES).map_err(bad)?;
            while let Some(record) = records.next_summary() {
                let record = record.map_err(bad)?;
                let offset = Offset(batch.header.base_offset + i64::from(record.offset_delta));
                let timestamp = record_timestamp(&batch.header, record.timestamp_delta);
                if matches_time(timestamp) && lowest <= offset {
                    let epoch = batch.header.partition_leader_epoch;
                    let leader_epoch = (0 <= epoch).then_some(LeaderEpoch(epoch));
                    return Ok(Some(TimestampedOffset {
                        timestamp,
                        offset,
                        leader_epoch,
                    }));
                }
            }
        }
        Ok(None)
    }

    /// An offset that no whole batch of a slice reaches, as near as the index tells (F-8).
    fn upper_bound_offset(&self, slice: &FileSlice) -> Result<Offset, ScanError> {
        let index = self.segment_index(slice.base_offset);
        let segment = &self.segments[index];
        let end = slice.position + u64::from(slice.size_bytes);
        let next = self
            .segments
            .get(index + 1)
            .map_or(self.bounds.log_end, |next| next.base);
        // Positions mean nothing in a file that has taken the place of the one that was read.
        let is_same = |file: Arc<dyn File>| Arc::ptr_eq(&file, &slice.file);
        if !segment.log.get().is_ok_and(is_same) {
            return Ok(self.bounds.log_end);
        }
        let indexes = segment.indexes();
        let entry_after = indexes
            .offsets
            .first_where(|entry| end <= u64::from(entry.position));
        Ok(entry_after
            .map_err(ScanError::Fault)?
            .map_or(next, |entry| Offset(segment.base.0 + i64::from(entry.relative))))
    }

    fn aborted_transactions(&self, from: Offset, upto: Offset) -> Result<Vec<AbortedTransaction>, ScanError> {
        let mut found = Vec::new();
        for segment in &self.segments[self.segment_index(from)..] {
            let is_done = segment.txn_index.for_each_from(from, |entry| {
                if entry.first_offset < upto {
                    found.push(AbortedTransaction {
                        producer: entry.producer,
                        first_offset: entry.first_offset,
                    });
                }
                upto <= entry.last_stable
            });
            if is_done.map_err(ScanError::Fault)? {
                break;
            }
        }
        Ok(found)
    }
}

/// Batches in the log were accepted under a limit of their own; this one only keeps damage from taking for ever.
const MAX_DECODE_BYTES: usize = 1024 * 1024 * 1024;
