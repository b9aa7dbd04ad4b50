//! One segment: a file of batches and its two indexes, shared by the owner and the readers.
//!
//! The owner alone appends; what a reader may look at is bounded by the view it came from, so it never sees a batch
//! that is half written. A sealed segment never changes. Cutting a segment makes a new `Segment` of the same files.
//! Must not: know what comes before or behind it.

mod age;
mod index;
mod relocate;
mod scan;
mod tail;
mod txn_index;
pub(crate) mod txn_index_checkpoint;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock, RwLockReadGuard, RwLockWriteGuard};

use host::{Disk, File};
use wire::batch::BatchHeader;

use self::index::{OffsetEntry, SparseIndex, TimeEntry};
use self::scan::LocatedHeader;
use self::txn_index::TxnIndex;
use crate::errors::LogFault;
use crate::files::{LazyFile, file_name, remove_if_exists, with_suffix};
use ids::Offset;

pub(crate) use self::scan::{BatchScanner, ReadAhead, ScanError};
pub(crate) use self::tail::{find_end_offset, find_max_timestamp};
pub(crate) use self::txn_index::AbortedTxn;

/// How many of the newest batches are remembered exactly: readers at the tail then find their place without the disk.
const TAIL_BATCHES: usize = 64;

/// The largest time in a segment, and the last offset of the first batch that has it. −1 is "no record has a time".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MaxTimestamp {
    pub timestamp: i64,
    pub offset: Offset,
}

#[derive(Debug)]
#[doc(alias = "LogSegment")]
pub(crate) struct Segment {
    pub base: Offset,
    pub log: LazyFile,
    /// Aborted transactions; the file exists only if there are any (L-9).
    pub txn_index: TxnIndex,
    size: AtomicU32,
    indexes: RwLock<SegmentIndexes>,
    max_timestamp: Mutex<Option<MaxTimestamp>>,
    /// The time of its first batch, once somebody asked.
    first_timestamp: OnceLock<i64>,
}

#[derive(Debug)]
pub(crate) struct SegmentIndexes {
    pub offsets: SparseIndex<OffsetEntry>,
    pub times: SparseIndex<TimeEntry>,
    tail: VecDeque<TailBatch>,
}

#[derive(Clone, Copy, Debug)]
struct TailBatch {
    last: Offset,
    location: BatchLocation,
}

/// Where a batch lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchLocation {
    pub base: Offset,
    pub position: u32,
    pub size: u32,
}

/// What the files of a segment were found to hold.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FileSizes {
    pub log: u32,
    pub index: u64,
    pub time_index: u64,
    pub txn_index: u64,
}

impl Segment {
    /// The segment of files that exist.
    pub(crate) fn on_disk(disk: &Arc<dyn Disk>, dir: &Path, base: Offset, sizes: FileSizes) -> Segment {
        Segment::from_files(lazy_files(disk, dir, base, ""), base, sizes)
    }

    fn from_files(
        [log, index, time_index, txn_index]: [LazyFile; 4],
        base: Offset,
        sizes: FileSizes,
    ) -> Segment {
        let indexes = SegmentIndexes {
            offsets: SparseIndex::on_disk(index, sizes.index),
            times: SparseIndex::on_disk(time_index, sizes.time_index),
            tail: VecDeque::new(),
        };
        Segment {
            base,
            log,
            txn_index: TxnIndex::on_disk(txn_index, sizes.txn_index),
            size: AtomicU32::new(sizes.log),
            indexes: RwLock::new(indexes),
            max_timestamp: Mutex::new(None),
            first_timestamp: OnceLock::new(),
        }
    }

    /// An empty segment; files that an earlier process left under its name are emptied.
    pub(crate) fn create(disk: &Arc<dyn Disk>, dir: &Path, base: Offset) -> Result<Segment, LogFault> {
        let segment = Segment::without_indexes(disk, dir, base, 0);
        let file = segment.log.get_or_create()?;
        file.set_len(0)
            .map_err(LogFault::io("truncate", segment.log.path()))?;
        for path in &Segment::paths(dir, base)[1..] {
            remove_if_exists(&**disk, path)?;
        }
        Ok(segment)
    }

    /// The segment of a log file of `size` bytes whose indexes are to be built anew.
    pub(crate) fn without_indexes(disk: &Arc<dyn Disk>, dir: &Path, base: Offset, size: u32) -> Segment {
        Segment::unindexed(lazy_files(disk, dir, base, ""), base, size)
    }

    fn unindexed([log, index, time_index, txn_index]: [LazyFile; 4], base: Offset, size: u32) -> Segment {
        let indexes = SegmentIndexes {
            offsets: SparseIndex::empty(index),
            times: SparseIndex::empty(time_index),
            tail: VecDeque::new(),
        };
        Segment {
            base,
            log,
            txn_index: TxnIndex::on_disk(txn_index, 0),
            first_timestamp: OnceLock::new(),
            size: AtomicU32::new(size),
            indexes: RwLock::new(indexes),
            max_timestamp: Mutex::new(Some(MaxTimestamp {
                timestamp: -1,
                offset: base,
            })),
        }
    }

    /// The same segment without the batches from `first_gone` on; the files follow with [`Segment::truncate_files`].
    pub(crate) fn truncated(&self, first_removed: Option<BatchLocation>) -> Result<Segment, LogFault> {
        let size = first_removed.map_or(self.size(), |batch| batch.position);
        let removed = first_removed.map_or(u32::MAX, |batch| self.relative(batch.base));
        let mut indexes = self.indexes_mut();
        let offsets = indexes.offsets.partition_point(|entry| entry.position < size)?;
        let times = indexes.times.partition_point(|entry| entry.relative < removed)?;
        let kept = SegmentIndexes {
            offsets: indexes.offsets.prefix(offsets)?,
            times: indexes.times.prefix(times)?,
            tail: VecDeque::new(),
        };
        Ok(Segment {
            base: self.base,
            log: self.log.duplicate(),
            txn_index: self
                .txn_index
                .prefix(first_removed.map_or(Offset(i64::MAX), |batch| batch.base))?,
            size: AtomicU32::new(size),
            indexes: RwLock::new(kept),
            first_timestamp: OnceLock::new(),
            max_timestamp: Mutex::new(None),
        })
    }

    /// The files hold nothing behind what the segment holds. Index entries that a full disk has no room for stay in memory;
    /// who syncs or closes the log writes them out, and recovery makes them again.
    pub(crate) fn truncate_files(&self) -> Result<(), LogFault> {
        let file = self.log.get()?;
        file.set_len(u64::from(self.size()))
            .map_err(LogFault::io("truncate", self.log.path()))?;
        self.txn_index.truncate_file()?;
        match self.flush_indexes() {
            Err(fault) if fault.is_retriable() => Ok(()),
            done => done,
        }
    }

    pub(crate) fn size(&self) -> u32 {
        self.size.load(Ordering::Acquire)
    }

    pub(crate) fn set_size(&self, size: u32) {
        self.size.store(size, Ordering::Release);
    }

    pub(crate) fn indexes(&self) -> RwLockReadGuard<'_, SegmentIndexes> {
        self.indexes
            .read()
            .expect("no thread panics while it holds an index")
    }

    pub(crate) fn indexes_mut(&self) -> RwLockWriteGuard<'_, SegmentIndexes> {
        self.indexes
            .write()
            .expect("no thread panics while it holds an index")
    }

    pub(crate) fn relative(&self, offset: Offset) -> u32 {
        u32::try_from(offset.0 - self.base.0).unwrap_or(0)
    }

    /// The batches from the one at `position`.
    pub(crate) fn scan(
        &self,
        position: u32,
        end: u32,
        read_ahead: ReadAhead,
    ) -> Result<BatchScanner, LogFault> {
        let path = self.log.path().to_owned();
        Ok(BatchScanner::new(
            self.log.get()?,
            path,
            u64::from(position),
            u64::from(end),
            read_ahead,
        ))
    }

    /// The first batch that ends at or behind `offset` among the first `size` bytes; `None` if all end before.
    pub(crate) fn find(&self, offset: Offset, size: u32) -> Result<Option<BatchLocation>, ScanError> {
        let relative = self.relative(offset);
        let start = {
            let indexes = self.indexes();
            if let Some(location) = indexes.find_in_tail(offset) {
                return Ok(location.filter(|location| location.position < size));
            }
            let entry = indexes.offsets.last_where(|entry| entry.relative <= relative);
            entry.map_err(ScanError::Fault)?.map_or(0, |entry| entry.position)
        };
        let mut scanner = self
            .scan(start.min(size), size, ReadAhead::Small)
            .map_err(ScanError::Fault)?;
        while let Some(found) = scanner.next_header()? {
            if offset.0 <= found.header.last_offset() {
                return Ok(Some(BatchLocation::from_header(&found)));
            }
        }
        Ok(None)
    }

    /// The largest time in the segment.
    pub(crate) fn max_timestamp(&self) -> Result<MaxTimestamp, LogFault> {
        let mut max_time = self
            .max_timestamp
            .lock()
            .expect("no thread panics while it holds the max timestamp");
        if let Some(max_time) = *max_time {
            return Ok(max_time);
        }
        let last = self.indexes().times.last()?;
        let found = match last {
            None => MaxTimestamp {
                timestamp: -1,
                offset: self.base,
            },
            Some(last) => MaxTimestamp {
                timestamp: last.timestamp,
                offset: Offset(self.base.0 + i64::from(last.relative)),
            },
        };
        *max_time = Some(found);
        Ok(found)
    }

    pub(crate) fn set_max_timestamp(&self, found: MaxTimestamp) {
        *self
            .max_timestamp
            .lock()
            .expect("no thread panics while it holds the max timestamp") = Some(found);
    }

    /// Has everything in memory that [`Segment::index_batch`] needs, so that it cannot fail on a file.
    pub(crate) fn load(&self) -> Result<(), LogFault> {
        self.max_timestamp()?;
        let mut indexes = self.indexes_mut();
        indexes.offsets.load()?;
        indexes.times.load()?;
        Ok(())
    }

    /// Whether its file is open, and its indexes are in memory since the last batch.
    pub(crate) fn is_open_for_append(&self) -> bool {
        self.log.is_open() && !self.indexes().tail.is_empty()
    }

    /// Takes note of a batch at `position` that is now in the file: peak, indexes (L-6, L-7), tail, size.
    ///
    /// `since_index` counts the bytes since the last entry; it belongs to the owner.
    pub(crate) fn index_batch(
        &self,
        header: &BatchHeader,
        position: u32,
        bytes_since_index: &mut u32,
        interval: u32,
    ) -> Result<(), LogFault> {
        let last = Offset(header.last_offset());
        let mut max_time = self.max_timestamp()?;
        if max_time.timestamp < header.max_timestamp {
            max_time = MaxTimestamp {
                timestamp: header.max_timestamp,
                offset: last,
            };
            self.set_max_timestamp(max_time);
        }
        let size = u32::try_from(header.size()).expect("a batch fits into its segment");
        let mut indexes = self.indexes_mut();
        if interval < *bytes_since_index {
            indexes.offsets.push(OffsetEntry {
                relative: self.relative(last),
                position,
            })?;
            self.maybe_append_time_entry(&mut indexes, max_time)?;
            *bytes_since_index = 0;
        }
        *bytes_since_index = bytes_since_index.saturating_add(size);
        if indexes.tail.len() == TAIL_BATCHES {
            indexes.tail.pop_front();
        }
        let location = BatchLocation {
            base: Offset(header.base_offset),
            position,
            size,
        };
        indexes.tail.push_back(TailBatch { last, location });
        drop(indexes);
        self.set_size(position + size);
        Ok(())
    }

    fn maybe_append_time_entry(
        &self,
        indexes: &mut SegmentIndexes,
        max_time: MaxTimestamp,
    ) -> Result<(), LogFault> {
        let last = indexes.times.last()?;
        if last.map_or(-1, |entry| entry.timestamp) < max_time.timestamp {
            let relative = self.relative(max_time.offset);
            indexes.times.push(TimeEntry {
                timestamp: max_time.timestamp,
                relative,
            })?;
        }
        Ok(())
    }

    /// Whatever its indexes hold is in their files once they are written out, and can be synced.
    pub(crate) fn rewrite_indexes(&self) -> Result<(), LogFault> {
        let mut indexes = self.indexes_mut();
        indexes.offsets.mark_for_rewrite()?;
        indexes.times.mark_for_rewrite()?;
        self.txn_index.rewrite()
    }

    /// Both indexes are wholly in their files.
    pub(crate) fn flush_indexes(&self) -> Result<(), LogFault> {
        let mut indexes = self.indexes_mut();
        indexes.offsets.flush()?;
        indexes.times.flush()?;
        self.txn_index.flush()
    }

    /// Both indexes are wholly in their files and out of memory, and the last entry of the time index is the peak (L-7).
    pub(crate) fn unload(&self) -> Result<(), LogFault> {
        // One that nobody has asked for is that entry.
        let max_time = *self
            .max_timestamp
            .lock()
            .expect("no thread panics while it holds the max timestamp");
        let mut indexes = self.indexes_mut();
        if let Some(max_time) = max_time {
            self.maybe_append_time_entry(&mut indexes, max_time)?;
        }
        indexes.offsets.unload()?;
        indexes.times.unload()?;
        self.txn_index.flush()?;
        indexes.tail = VecDeque::new();
        Ok(())
    }

    /// Makes indexes durable that recovery has rebuilt below the recovery point, where the log never syncs again. A start
    /// trusts them once the offset index exists, so that file is written last.
    pub(crate) fn sync_rebuilt_indexes(&self) -> Result<(), LogFault> {
        let max_time = self.max_timestamp()?;
        let mut indexes = self.indexes_mut();
        self.maybe_append_time_entry(&mut indexes, max_time)?;
        indexes.times.flush_and_sync()?;
        indexes.offsets.flush_and_sync()
    }

    /// Whether its indexes take no memory worth speaking of.
    pub(crate) fn is_short(&self) -> bool {
        self.indexes().offsets.count() == 0
    }

    /// The handles of what may have been written since the last sync began.
    pub(crate) fn take_unsynced_files(&self) -> Result<Vec<Arc<dyn File>>, LogFault> {
        let mut indexes = self.indexes_mut();
        let mut handles = vec![self.log.get()?];
        handles.extend(indexes.offsets.unsynced()?);
        handles.extend(indexes.times.unsynced()?);
        handles.extend(self.txn_index.handle()?);
        // Only now: where one cannot be opened, the next attempt has them all.
        indexes.offsets.clear_unsynced();
        indexes.times.clear_unsynced();
        Ok(handles)
    }

    /// Gives the handles of its files back.
    pub(crate) fn release(&self) {
        self.log.release();
        self.txn_index.release();
        let indexes = self.indexes();
        indexes.offsets.release();
        indexes.times.release();
    }

    /// Paths of all files that a segment may have.
    pub(crate) fn paths(dir: &Path, base: Offset) -> [PathBuf; 4] {
        [".log", ".index", ".timeindex", ".txnindex"].map(|suffix| dir.join(file_name(base, suffix)))
    }
}

impl SegmentIndexes {
    /// The place of the first remembered batch that ends at or behind `offset`, if the memory reaches that far back.
    /// `Some(None)`: all batches end before it.
    fn find_in_tail(&self, offset: Offset) -> Option<Option<BatchLocation>> {
        let oldest = self.tail.front()?;
        if offset < oldest.location.base {
            return None;
        }
        let found = self.tail.partition_point(|batch| batch.last < offset);
        Some(self.tail.get(found).map(|batch| batch.location))
    }
}

impl BatchLocation {
    pub(crate) fn from_header(found: &LocatedHeader) -> BatchLocation {
        BatchLocation {
            base: Offset(found.header.base_offset),
            position: u32::try_from(found.position).expect("a segment has less than 4 GiB"),
            size: u32::try_from(found.header.size()).expect("a batch fits into its segment"),
        }
    }
}

/// The files of a segment in the order of [`Segment::paths`], with `ending` behind their names.
fn lazy_files(disk: &Arc<dyn Disk>, dir: &Path, base: Offset, suffix: &str) -> [LazyFile; 4] {
    Segment::paths(dir, base).map(|path| LazyFile::new(disk.clone(), with_suffix(&path, suffix)))
}
