//! The broker's cache of the object store.
//!
//! A lookup never waits. If it misses, the cache queues a download, and the caller repeats the lookup when a download of
//! its partition has ended. A download therefore outlives the request that caused it, and all readers share it.

mod download;
mod pool;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use ids::{Moment, Offset, PartitionId};

pub(crate) use self::download::{Block, Part, PartKey, PartKind};
pub use self::download::{Download, Downloaded, UnreadableObject};
use self::pool::Pool;
pub(crate) use self::pool::Usage;
use crate::settings::RemoteSettings;

/// With more sequential readers than this, the cache has no room for large downloads anyway.
const SEQUENTIAL_READS_MAX: usize = 64;

/// The reason why a lookup has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteError {
    /// The lookup waits for a download, for memory, or for newer metadata.
    Pending,
    Unreadable(UnreadableObject),
}

/// Limits how much of one kind of work the partitions of a broker do at once. Dropping a permit returns it.
#[derive(Debug, Default)]
pub(crate) struct Permits(Arc<()>);

impl Permits {
    /// Returns `count` permits, unless more than `limit` would then be in use.
    pub(crate) fn try_acquire(&self, count: usize, limit: usize) -> Option<Vec<Arc<()>>> {
        let in_use = Arc::strong_count(&self.0) - 1;
        (in_use + count <= limit).then(|| vec![Arc::clone(&self.0); count])
    }
}

/// The parts of objects that were read recently.
#[derive(Debug)]
#[doc(alias = "RemoteIndexCache")]
pub struct RemoteCache {
    pub(crate) compactions: Permits,
    pub(crate) merges: Permits,
    pub(crate) settings: RemoteSettings,
    records: Pool,
    /// Separate, so that a scan of records evicts nothing that finds them.
    indexes: Pool,
    /// The downloads that a merge has not taken yet.
    merge_inputs: Pool,
    queued: Vec<Download>,
    /// The offsets at which sequential readers continue, each with the size of its next download.
    sequential_reads: VecDeque<((PartitionId, Offset), u32)>,
}

impl RemoteCache {
    /// Creates an empty cache.
    pub fn new(settings: RemoteSettings) -> Self {
        Self {
            compactions: Permits::default(),
            merges: Permits::default(),
            settings,
            records: Pool::new(settings.record_cache_bytes),
            indexes: Pool::new(settings.index_cache_bytes),
            merge_inputs: Pool::new(settings.segment_bytes.into()),
            queued: Vec::new(),
            sequential_reads: VecDeque::new(),
        }
    }

    /// Returns the downloads to start. Call it after every use of the cache.
    pub fn take_downloads(&mut self) -> Vec<Download> {
        std::mem::take(&mut self.queued)
    }

    /// Stores the result of a download.
    pub fn complete(&mut self, done: Downloaded, now: Moment) {
        self.pool(&done.download.kind)
            .complete(done.download.key, done.result, now);
    }

    /// Returns the bytes of records and producer snapshots that are cached or being downloaded.
    pub fn record_bytes(&self) -> u64 {
        self.records.used_bytes
    }

    /// Returns the number of parts that make up [`Self::record_bytes`]. Only a single one may exceed the limit.
    pub fn record_parts(&self) -> usize {
        self.records.part_count()
    }

    /// Returns the bytes of manifests, pages and indexes that are cached or being downloaded.
    pub fn index_bytes(&self) -> u64 {
        self.indexes.used_bytes
    }

    /// Returns the number of partitions that share [`Self::index_bytes`]. Only a single one may exceed the limit.
    pub fn indexed_partitions(&self) -> usize {
        self.indexes.partition_count()
    }

    /// Returns the part that covers the start of `wanted`, or queues that download, which evicts nothing of `kept`.
    pub(crate) fn get(
        &mut self,
        wanted: Download,
        kept: &BTreeSet<PartKey>,
        now: Moment,
    ) -> Result<Part, RemoteError> {
        let pool = self.pool(&wanted.kind);
        match pool
            .find(wanted.key, now)
            .map(|(key, entry)| (key, entry.result.clone()))
        {
            // It must count as unread until its merge takes it, or the next prefetch could evict it.
            Some((_, Some(Ok(part @ Part::Segment(_))))) => return Ok(part),
            Some((key, Some(Ok(part)))) => {
                pool.touch(key, Usage::InUse, now);
                return Ok(part);
            }
            Some((_, Some(Err(reason)))) => return Err(RemoteError::Unreadable(wanted.unreadable(reason))),
            Some((_, None)) => {}
            None if pool.reserve(wanted.key, wanted.size_bytes, kept, now) => self.queued.push(wanted),
            None => {}
        }
        Err(RemoteError::Pending)
    }

    /// Frees a segment that a merge has taken.
    pub(crate) fn release_merge_input(&mut self, key: PartKey) {
        self.merge_inputs.remove(key);
    }

    /// Adds a manifest that this broker has written, which saves its download.
    pub(crate) fn insert(&mut self, key: PartKey, size_bytes: u64, part: Part, now: Moment) {
        if self.indexes.reserve(key, size_bytes, &BTreeSet::new(), now) {
            self.indexes.complete(key, Some(Ok(part)), now);
            self.indexes.touch(key, Usage::InUse, now);
        }
    }

    /// Returns the end of the block that covers a position, even if it is still being downloaded.
    pub(crate) fn block_end(&mut self, key: PartKey, now: Moment) -> Option<u64> {
        self.records.find(key, now).map(|(_, entry)| entry.end)
    }

    /// Records that a reader has finished a block, and continues at `next`.
    pub(crate) fn mark_consumed(&mut self, block: PartKey, next: Offset, window_bytes: u32, now: Moment) {
        self.records.touch(block, Usage::Consumed, now);
        self.sequential_reads.truncate(SEQUENTIAL_READS_MAX - 1);
        self.sequential_reads
            .push_front(((block.partition, next), window_bytes));
    }

    /// Returns the download size of a sequential reader that continues at this offset.
    pub(crate) fn sequential_window(&self, partition: PartitionId, from: Offset) -> Option<u32> {
        let found = self
            .sequential_reads
            .iter()
            .find(|(at, _)| *at == (partition, from));
        found.map(|(_, window_bytes)| *window_bytes)
    }

    pub(crate) fn spare_record_bytes(&self, now: Moment) -> u64 {
        self.records.spare_bytes(now)
    }

    fn pool(&mut self, kind: &PartKind) -> &mut Pool {
        match kind {
            PartKind::Manifest | PartKind::Page | PartKind::Index => &mut self.indexes,
            PartKind::Snapshot | PartKind::Batches { .. } => &mut self.records,
            PartKind::Segment(_) => &mut self.merge_inputs,
        }
    }
}
