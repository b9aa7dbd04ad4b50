//! One log segment: a file of batches and its two indexes, shared by the owner and the readers.
//!
//! Only the owner appends. A reader's snapshot bounds what it may read, so it never sees a partly written batch. An
//! inactive segment never changes. Truncation creates a new `Segment` for the same files. This module must not know the
//! segments before or after it.

mod age;
mod damage;
mod damage_state;
mod expectation;
mod index;
mod index_check;
mod index_windows;
mod intact;
mod lookup;
mod max_timestamp;
mod recent;
mod relocate;
mod scan;
mod txn_index;
pub(crate) mod txn_index_checkpoint;
mod verify;

use std::collections::VecDeque;
use std::io::IoSlice;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, RwLock, RwLockReadGuard, RwLockWriteGuard};

use host::{CacheGeneration, Disk, File};
use wire::batch::BatchHeader;

use self::index::{IndexEntry, OffsetEntry, SparseIndex, TimeEntry};
use self::intact::IntactBytes;
use self::recent::RecentAppends;
use self::txn_index::TxnIndex;
use crate::errors::LogFault;
use crate::files::{Existence, LazyFile, clear, file_name, remove_if_exists, with_suffix};
use ids::Offset;

pub use self::damage_state::Harm;
pub(crate) use self::damage_state::{DamagedRange, SegmentDamage};
pub(crate) use self::expectation::Expectation;
pub(crate) use self::index_check::IndexCheck;
pub use self::recent::Cached;
pub(crate) use self::scan::{BatchScanner, LocatedHeader, ReadAhead, ScanError, none_if_corrupt};
pub use self::txn_index::AbortedTxn;
pub(crate) use self::verify::{Cursor, Verifier};

/// The number of newest batches whose exact location is cached, so that readers at the tail need no disk lookup.
const TAIL_BATCHES: usize = 64;
/// How often a reader tries to lock the indexes before it waits. That outlasts an append.
const LOCK_ATTEMPTS: usize = 200;

/// The max timestamp of a segment, and the last offset of the first batch that has it. −1 means that no record has a
/// timestamp.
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
    /// The timestamp of the first batch, cached on first use.
    first_timestamp: OnceLock<i64>,
    /// True if this process has built the indexes from the batches.
    has_own_indexes: bool,
    intact: parking_lot::Mutex<IntactBytes>,
    damage: parking_lot::Mutex<Option<Box<SegmentDamage>>>,
}

#[derive(Debug)]
pub(crate) struct SegmentIndexes {
    pub offsets: SparseIndex<OffsetEntry>,
    pub times: SparseIndex<TimeEntry>,
    tail: VecDeque<BatchLocation>,
    recent: Option<RecentAppends>,
}

/// The location of a batch in its segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchLocation {
    pub base: Offset,
    pub last: Offset,
    pub position: u32,
    pub size: u32,
}

/// The sizes of a segment's files on disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FileSizes {
    pub log: u32,
    pub index: u64,
    pub time_index: u64,
    pub txn_index: u64,
}

impl Segment {
    /// Returns a segment for existing files.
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
            recent: None,
        };
        Segment {
            base,
            log,
            txn_index: TxnIndex::on_disk(txn_index, sizes.txn_index),
            size: AtomicU32::new(sizes.log),
            indexes: RwLock::new(indexes),
            max_timestamp: Mutex::new(None),
            first_timestamp: OnceLock::new(),
            has_own_indexes: false,
            intact: Default::default(),
            damage: Default::default(),
        }
    }

    /// Creates an empty segment, discarding any files that an earlier process left under its name.
    pub(crate) fn create(disk: &Arc<dyn Disk>, dir: &Path, base: Offset) -> Result<Segment, LogFault> {
        let segment = Segment::without_indexes(disk, dir, base, 0);
        // First, or a kill could leave the indexes of a lost segment beside the new file.
        for path in &Segment::paths(dir, base)[1..] {
            remove_if_exists(&**disk, path)?;
        }
        let file = segment.log.get_or_create()?;
        clear(&*file).map_err(LogFault::io("truncate", segment.log.path()))?;
        Ok(segment)
    }

    /// Returns an empty segment whose log file is created when it is first used.
    pub(crate) fn create_lazily(disk: &Arc<dyn Disk>, dir: &Path, base: Offset) -> Segment {
        let mut segment = Segment::without_indexes(disk, dir, base, 0);
        segment.log.set_existence(Existence::CreatedOnOpen);
        segment
    }

    /// Returns the empty first segment of a log that has no directory.
    pub(crate) fn absent(disk: &Arc<dyn Disk>, dir: &Path) -> Segment {
        let mut segment = Segment::without_indexes(disk, dir, Offset::ZERO, 0);
        segment.log.set_existence(Existence::Absent);
        segment
    }

    /// Returns a segment for a log file of `size` bytes whose indexes must be rebuilt.
    pub(crate) fn without_indexes(disk: &Arc<dyn Disk>, dir: &Path, base: Offset, size: u32) -> Segment {
        Segment::unindexed(lazy_files(disk, dir, base, ""), base, size)
    }

    fn unindexed([log, index, time_index, txn_index]: [LazyFile; 4], base: Offset, size: u32) -> Segment {
        let indexes = SegmentIndexes {
            offsets: SparseIndex::empty(index),
            times: SparseIndex::empty(time_index),
            tail: VecDeque::new(),
            recent: None,
        };
        Segment {
            base,
            log,
            txn_index: TxnIndex::on_disk(txn_index, 0),
            first_timestamp: OnceLock::new(),
            has_own_indexes: true,
            intact: Default::default(),
            damage: Default::default(),
            size: AtomicU32::new(size),
            indexes: RwLock::new(indexes),
            max_timestamp: Mutex::new(Some(MaxTimestamp {
                timestamp: -1,
                offset: base,
            })),
        }
    }

    /// Returns this segment without the batches from `first_removed` on. Call [`Segment::truncate_files`] to update the
    /// files.
    pub(crate) fn truncated(&self, first_removed: Option<BatchLocation>) -> Result<Segment, LogFault> {
        let size = first_removed.map_or(self.size(), |batch| batch.position);
        let relative_end = first_removed.map_or(u32::MAX, |batch| self.relative(batch.base));
        let mut indexes = self.indexes_mut();
        let offsets = indexes.offsets.partition_point(|entry| entry.position < size)?;
        let times = indexes
            .times
            .partition_point(|entry| entry.relative < relative_end)?;
        let kept = SegmentIndexes {
            offsets: indexes.offsets.prefix(offsets)?,
            times: indexes.times.prefix(times)?,
            tail: VecDeque::new(),
            recent: None,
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
            has_own_indexes: false,
            max_timestamp: Mutex::new(None),
            intact: parking_lot::Mutex::new(self.intact.lock().up_to(size)),
            damage: parking_lot::Mutex::new(self.damage().and_then(|damage| damage.up_to(size))),
        })
    }

    /// Truncates the files to the segment's size. On a full disk, index entries stay in memory until the log is synced
    /// or closed, and recovery can rebuild them.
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
            .expect("a thread must not panic while it holds an index")
    }

    /// Like [`Segment::indexes`], for a thread that may be forbidden to wait. The owner holds the lock briefly for each
    /// append, and for longer while it writes an index file.
    fn indexes_for_reader(&self) -> Result<RwLockReadGuard<'_, SegmentIndexes>, LogFault> {
        for _ in 0..LOCK_ATTEMPTS {
            if let Ok(indexes) = self.indexes.try_read() {
                return Ok(indexes);
            }
            std::hint::spin_loop();
        }
        host::check_may_wait().map_err(LogFault::io("read", self.log.path()))?;
        Ok(self.indexes())
    }

    /// Searches one of the indexes. Its file is read without the lock, so that a slow disk does not delay appends.
    pub(crate) fn search_index<E: IndexEntry, T>(
        &self,
        choose: impl FnOnce(&SegmentIndexes) -> &SparseIndex<E>,
        search: impl FnOnce(&SparseIndex<E>) -> Result<T, LogFault>,
    ) -> Result<T, LogFault> {
        let indexes = self.indexes_for_reader()?;
        let index = choose(&indexes);
        let Some(on_disk) = index.detached() else {
            return search(index);
        };
        drop(indexes);
        search(&on_disk)
    }

    pub(crate) fn indexes_mut(&self) -> RwLockWriteGuard<'_, SegmentIndexes> {
        self.indexes
            .write()
            .expect("a thread must not panic while it holds an index")
    }

    pub(crate) fn relative(&self, offset: Offset) -> u32 {
        u32::try_from(offset.0.saturating_sub(self.base.0)).unwrap_or(0)
    }

    /// Returns a scanner over the batches from `position` to `end`.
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

    /// Call it before each append.
    pub(crate) fn prepare_write(&self, file: &dyn File) {
        self.intact.lock().prepare(file, self.size());
    }

    /// Returns the generation of the page cache in which these bytes were written or verified, unless they may have come from
    /// the disk since.
    pub(crate) fn intact_in(
        &self,
        file: &dyn File,
        positions: &Range<u32>,
        cached: &Cached,
    ) -> Option<CacheGeneration> {
        let mut intact = self.intact.lock();
        let generation = intact.generation_of(positions)?;
        // Bytes that are recent, or follow some that were just read, are confirmed only once, when they are sent.
        if *cached != Cached::Unknown || intact.continue_read(positions) {
            return Some(generation);
        }
        drop(intact);
        let current = file.cache_generation(positions.start.into(), positions.len() as u64)?;
        if current != generation {
            self.expire_intact(current);
            return None;
        }
        self.intact.lock().start_read(positions);
        Some(generation)
    }

    /// Call it before bytes up to `position` are verified. The pages that the kernel then reads ahead count as no miss.
    pub(crate) fn prepare_verification(&self, file: &dyn File, position: u32) {
        let ahead = self.intact.lock().written_ahead_of(position, self.size());
        if let Some(ahead) = ahead
            && file
                .cache_generation(ahead.start.into(), ahead.len() as u64)
                .is_none()
        {
            self.intact.lock().forget_written(self.size());
        }
    }

    /// Records batches whose verification began in the generation `before`, and ended in `after`.
    pub(crate) fn add_verified(
        &self,
        positions: Range<u32>,
        before: CacheGeneration,
        after: CacheGeneration,
    ) {
        self.intact.lock().add_verified(positions, before, after);
    }

    /// Stops trusting the bytes of an earlier generation of the page cache.
    pub(crate) fn expire_intact(&self, current: CacheGeneration) {
        self.intact.lock().expire(self.size(), current);
    }

    /// Records that `parts` have just been appended as one batch.
    pub(crate) fn remember_append(&self, parts: &[IoSlice<'_>]) {
        let mut indexes = self.indexes_mut();
        indexes.recent = Some(RecentAppends::with_batch(
            indexes.recent.as_ref(),
            parts,
            self.size(),
        ));
    }

    pub(crate) fn forget_appends(&self) {
        self.intact.lock().is_appending = false;
        if self.indexes().recent.is_some() {
            self.indexes_mut().recent = None;
        }
    }

    /// Looks for a range of the file among the recent appends. Never waits.
    pub(crate) fn cached(&self, position: u32, size: u32) -> Cached {
        let Ok(indexes) = self.indexes.try_read() else {
            return Cached::Unknown;
        };
        indexes
            .recent
            .as_ref()
            .map_or(Cached::Unknown, |recent| recent.find(position, size))
    }

    pub(crate) fn set_max_timestamp(&self, found: MaxTimestamp) {
        *self.cached_max_timestamp() = Some(found);
    }

    fn cached_max_timestamp(&self) -> MutexGuard<'_, Option<MaxTimestamp>> {
        self.max_timestamp
            .lock()
            .expect("a thread must not panic while it holds the max timestamp")
    }

    /// Loads everything that [`Segment::index_batch`] needs, so that it cannot fail with an I/O error.
    pub(crate) fn load(&self) -> Result<(), LogFault> {
        self.max_timestamp()?;
        let mut indexes = self.indexes_mut();
        indexes.offsets.load()?;
        indexes.times.load()?;
        Ok(())
    }

    /// Returns true if the file is open and the indexes have stayed in memory since the last append.
    pub(crate) fn is_open_for_append(&self) -> bool {
        self.log.is_open() && !self.indexes().tail.is_empty()
    }

    /// Records a batch written at `position`: updates the max timestamp, the indexes (L-6, L-7), the tail cache and the
    /// size.
    ///
    /// `bytes_since_index` is the owner's count of the bytes since the last index entry.
    pub(crate) fn index_batch(
        &self,
        header: &BatchHeader,
        position: u32,
        bytes_since_index: &mut u32,
        interval: u32,
    ) -> Result<(), LogFault> {
        let last = Offset(header.last_offset());
        let max_time = self.max_timestamp()?.with_batch(header);
        self.set_max_timestamp(max_time);
        let size = u32::try_from(header.size()).expect("a batch must fit into its segment");
        let mut indexes = self.indexes_mut();
        if *bytes_since_index > interval {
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
        indexes.tail.push_back(BatchLocation {
            base: Offset(header.base_offset),
            last,
            position,
            size,
        });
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

    /// Marks all indexes for a full rewrite, so that the next flush and sync make them durable.
    pub(crate) fn rewrite_indexes(&self) -> Result<(), LogFault> {
        let mut indexes = self.indexes_mut();
        indexes.offsets.mark_for_rewrite()?;
        indexes.times.mark_for_rewrite()?;
        self.txn_index.rewrite()
    }

    /// Writes all pending index entries to their files.
    pub(crate) fn flush_indexes(&self) -> Result<(), LogFault> {
        let mut indexes = self.indexes_mut();
        indexes.offsets.flush()?;
        indexes.times.flush()?;
        self.txn_index.flush()
    }

    /// Flushes both indexes and frees their memory. The last time index entry is then the max timestamp (L-7).
    pub(crate) fn unload(&self) -> Result<(), LogFault> {
        // If the max timestamp was never loaded, the last entry already has it.
        let max_time = *self.cached_max_timestamp();
        let mut indexes = self.indexes_mut();
        if let Some(max_time) = max_time {
            self.maybe_append_time_entry(&mut indexes, max_time)?;
        }
        indexes.offsets.unload()?;
        indexes.times.unload()?;
        self.txn_index.flush()?;
        indexes.tail = VecDeque::new();
        indexes.recent = None;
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

    /// Returns true if the indexes use negligible memory.
    pub(crate) fn is_short(&self) -> bool {
        self.indexes().offsets.count() == 0
    }

    /// Returns the handles of the files that may have been written since the last sync started.
    pub(crate) fn take_unsynced_files(&self) -> Result<Vec<Arc<dyn File>>, LogFault> {
        let mut indexes = self.indexes_mut();
        let mut handles = vec![self.log.get()?];
        handles.extend(indexes.offsets.unsynced()?);
        handles.extend(indexes.times.unsynced()?);
        handles.extend(self.txn_index.handle()?);
        // Clear the flags last, so that a retry after a failed open still gets all files.
        indexes.offsets.clear_unsynced();
        indexes.times.clear_unsynced();
        Ok(handles)
    }

    /// Like [`Segment::take_unsynced_files`], for a segment whose records are already durable.
    pub(crate) fn take_unsynced_time_index(&self) -> Result<Option<Arc<dyn File>>, LogFault> {
        let mut indexes = self.indexes_mut();
        let handle = indexes.times.unsynced()?;
        indexes.times.clear_unsynced();
        Ok(handle)
    }

    /// Writes the time index again, because a failed sync may have dropped its last entry.
    pub(crate) fn rewrite_time_index(&self) -> Result<(), LogFault> {
        let mut indexes = self.indexes_mut();
        indexes.times.mark_for_rewrite()?;
        indexes.times.unload()
    }

    /// Releases all file handles.
    pub(crate) fn release(&self) {
        self.log.release();
        self.txn_index.release();
        let indexes = self.indexes();
        indexes.offsets.release();
        indexes.times.release();
    }

    /// Returns the paths of all files that a segment may have.
    pub(crate) fn paths(dir: &Path, base: Offset) -> [PathBuf; 4] {
        [".log", ".index", ".timeindex", ".txnindex"].map(|suffix| dir.join(file_name(base, suffix)))
    }
}

impl SegmentIndexes {
    /// Finds the first cached batch that ends at or after `offset`. Returns `None` if the cache does not reach back
    /// that far, and `Some(None)` if all batches end before it.
    fn find_in_tail(&self, offset: Offset) -> Option<Option<BatchLocation>> {
        let oldest = self.tail.front()?;
        if offset < oldest.base {
            return None;
        }
        let found = self.tail.partition_point(|batch| batch.last < offset);
        Some(self.tail.get(found).copied())
    }
}

impl BatchLocation {
    pub(crate) fn from_header(found: &LocatedHeader) -> BatchLocation {
        BatchLocation {
            base: Offset(found.header.base_offset),
            last: Offset(found.header.last_offset()),
            position: u32::try_from(found.position).expect("a segment must be smaller than 4 GiB"),
            size: u32::try_from(found.header.size()).expect("a batch must fit into its segment"),
        }
    }
}

/// Returns the files of a segment in the order of [`Segment::paths`], with `suffix` appended to their names.
fn lazy_files(disk: &Arc<dyn Disk>, dir: &Path, base: Offset, suffix: &str) -> [LazyFile; 4] {
    Segment::paths(dir, base).map(|path| LazyFile::new(disk.clone(), with_suffix(&path, suffix)))
}
