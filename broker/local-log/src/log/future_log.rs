//! Moves a log to another log directory while it is in use, by copying its files and then switching to the copy
//! (Kafka's future log).
//!
//! Any thread copies the log's current contents chunk by chunk. Segments that are truncated or compacted meanwhile are
//! copied again. The owner copies the remainder. Only then does the copy get its topic ID, so startup never mistakes a
//! partial copy for a log (L-1). This module must not write to the source directory, which may be full.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{File, OpenMode};

use super::view::{LogSnapshot, ReadView};
use super::{IdentityState, Log, SidecarState, UnsyncedFiles};
use crate::checkpoint;
use crate::errors::LogFault;
use crate::files::{
    EPOCH_CHECKPOINT, LogHost, PARTITION_METADATA, file_name, read_if_exists, remove_if_exists,
};
use crate::producer_state::snapshot;
use crate::segment::txn_index_checkpoint::{self, TXN_INDEX_CHECKPOINT, TxnIndexChecksums};
use crate::segment::{BatchScanner, ReadAhead, ScanError, Segment};
use crate::segment_checkpoint::SEGMENT_CHECKPOINT;
use ids::{Offset, TopicId};

/// The most that the owner copies itself. Its other logs wait meanwhile.
const FINAL_COPY_BYTES: u64 = 4 << 20;
/// A copy leaves as much free disk space as it has used, up to this amount.
const RESERVED_DISK_BYTES: u64 = 64 << 20;

/// A copy of a log that is in progress.
#[derive(Debug)]
pub struct FutureLog {
    host: LogHost,
    dir: PathBuf,
    segments: BTreeMap<Offset, CopiedSegment>,
}

#[derive(Debug)]
struct CopiedSegment {
    /// Truncation or compaction replaces this `Segment`, which makes the copy stale.
    original: Arc<Segment>,
    size: u32,
    /// The position and the lowest offset of the first copied batch that is not verified yet.
    unverified: (u64, Offset),
    /// True if the segment is inactive and all its files are durable in the copy.
    is_complete: bool,
}

/// The progress of a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyProgress {
    /// Bytes that this step copied.
    pub step_bytes: u64,
    /// The total size of the copy.
    pub size_bytes: u64,
    /// The approximate end of the copy: the base offset of the segment that is being copied.
    pub upto: Offset,
    /// True if the copy durably has everything that the log had. Call [`Log::complete_copy`] next.
    pub has_caught_up: bool,
}

impl FutureLog {
    /// Starts a copy into `dir`, which must exist and be empty.
    pub fn new(host: &LogHost, dir: &Path) -> FutureLog {
        FutureLog {
            host: host.clone(),
            dir: dir.to_owned(),
            segments: BTreeMap::new(),
        }
    }

    /// Copies up to `max_bytes` more. Blocks on the disks, and may run on any thread.
    ///
    /// # Errors
    /// I/O errors of either disk, or `Corrupt` at a damaged batch. The copy is then unusable.
    pub fn advance(&mut self, log: &ReadView, max_bytes: u32) -> Result<CopyProgress, LogFault> {
        let current = log.current.load_full();
        match self.step(&current, max_bytes) {
            // The unreadable file is no longer part of the log.
            Err(fault) if !fault.path().starts_with(&self.dir) && log.newer_than(&current).is_some() => {
                Ok(self.progress(&current, 0))
            }
            result => result,
        }
    }

    fn step(&mut self, log: &LogSnapshot, max_bytes: u32) -> Result<CopyProgress, LogFault> {
        self.remove_stale_segments(log)?;
        let is_complete = |segment: &Arc<Segment>| {
            self.segments
                .get(&segment.base)
                .is_some_and(|item| item.is_complete)
        };
        let index = log.segments.iter().position(|segment| !is_complete(segment));
        let index = index.unwrap_or(log.segments.len() - 1);
        let segment = &log.segments[index];
        let end = log.segment_size(index);
        let copied = self
            .segments
            .entry(segment.base)
            .or_insert_with(|| CopiedSegment {
                original: segment.clone(),
                size: 0,
                unverified: (0, segment.base),
                is_complete: false,
            });
        let from = copied.size;
        let to = end.min(copied.size.saturating_add(max_bytes));
        let unverified = copied.unverified;
        let file = self.copy_records(segment, from, to)?;
        let unverified = verify_batches(segment, unverified, to, end)?;
        let end_offset = log
            .segments
            .get(index + 1)
            .map_or(log.bounds.log_end, |next| next.base);
        if end_offset < unverified.1 {
            return Err(LogFault::Corrupt {
                path: segment.log.path().to_owned(),
                position: unverified.0,
                reason: format!("the batch before it ends beyond offset {end_offset}"),
            });
        }
        let is_last = index + 1 == log.segments.len();
        if to == end {
            self.sync_records(segment, &*file)?;
        }
        if to == end && !is_last {
            self.copy_sidecar_files(segment)?;
        }
        let copied = self
            .segments
            .get_mut(&segment.base)
            .expect("the segment must exist, because it was inserted above");
        copied.size = to;
        copied.unverified = unverified;
        copied.is_complete = to == end && !is_last;
        Ok(CopyProgress {
            has_caught_up: to == end && is_last,
            ..self.progress(log, u64::from(to - from))
        })
    }

    fn progress(&self, log: &LogSnapshot, step_bytes: u64) -> CopyProgress {
        let upto = self.segments.keys().next_back().copied().unwrap_or_default();
        CopyProgress {
            step_bytes,
            size_bytes: self.size_bytes(),
            upto: upto.max(log.bounds.log_start),
            has_caught_up: false,
        }
    }

    fn size_bytes(&self) -> u64 {
        self.segments.values().map(|copied| u64::from(copied.size)).sum()
    }

    /// Removes copies only. The original log stays complete until the move has ended.
    fn remove_stale_segments(&mut self, log: &LogSnapshot) -> Result<(), LogFault> {
        let is_stale = |base: &Offset, copied: &mut CopiedSegment| {
            !Arc::ptr_eq(&log.segments[log.segment_index(*base)], &copied.original)
        };
        for (base, _) in self.segments.extract_if(.., is_stale) {
            let snapshot = self.dir.join(file_name(base, ".snapshot"));
            for path in Segment::paths(&self.dir, base).iter().chain([&snapshot]) {
                remove_if_exists(&*self.host.disk, path)?;
            }
        }
        Ok(())
    }

    fn copy_records(&self, segment: &Segment, from: u32, to: u32) -> Result<Arc<dyn File>, LogFault> {
        let mut chunk = vec![0; (to - from) as usize];
        (segment.log.get_uncached()?)
            .read_exact_at(&mut chunk, from.into())
            .map_err(LogFault::io("read", segment.log.path()))?;
        let path = self.dir.join(file_name(segment.base, ".log"));
        let free = (self.host.disk.free_bytes(&self.dir))
            .map_err(LogFault::io("check the free space of", &self.dir))?;
        if free < chunk.len() as u64 + self.size_bytes().min(RESERVED_DISK_BYTES) {
            return Err(LogFault::DiskFull { path });
        }
        let file = self.host.disk.open(&path, OpenMode::CreateOrWrite);
        let file = file.map_err(LogFault::io("open", &path))?;
        (file.write_at(&chunk, from.into())).map_err(LogFault::io("write to", &path))?;
        file.start_writeback(from.into(), chunk.len() as u64);
        Ok(file)
    }

    /// Syncs the copied records with the original modification time, which retention may use.
    fn sync_records(&self, segment: &Segment, file: &dyn File) -> Result<(), LogFault> {
        let modified = segment.log.get_uncached()?.modified();
        let modified = modified.map_err(LogFault::io("stat", segment.log.path()))?;
        (file.set_modified(modified).and_then(|()| file.sync_all()))
            .map_err(LogFault::io("sync a file in", &self.dir))
    }

    /// Copies a segment's indexes, and the producer snapshot at its base offset.
    fn copy_sidecar_files(&self, segment: &Segment) -> Result<(), LogFault> {
        for (suffix, bytes) in segment.index_contents()? {
            self.write_synced(&file_name(segment.base, suffix), &bytes)?;
        }
        let snapshot = file_name(segment.base, ".snapshot");
        match read_if_exists(&self.host, &segment.log.path().with_file_name(&snapshot))? {
            Some(bytes) => self.write_synced(&snapshot, &bytes),
            None => Ok(()),
        }
    }

    fn write_synced(&self, name: &str, bytes: &[u8]) -> Result<(), LogFault> {
        let path = self.dir.join(name);
        let write = || {
            let file = self.host.disk.open(&path, OpenMode::CreateOrWrite)?;
            file.set_len(0)?;
            file.write_at(bytes, 0)?;
            file.sync_data()
        };
        write().map_err(LogFault::io("write", &path))
    }
}

/// Verifies the batches that start before the position `to`, in a segment of `size` bytes. Returns where to continue.
fn verify_batches(
    segment: &Segment,
    (position, mut expected): (u64, Offset),
    to: u32,
    size: u32,
) -> Result<(u64, Offset), LogFault> {
    let path = segment.log.path();
    let file = segment.log.get_uncached()?;
    let mut scanner = BatchScanner::new(file, path.to_owned(), position, size.into(), ReadAhead::Large);
    while scanner.position() < u64::from(to) {
        scanner.check_order(expected).map_err(ScanError::into_fault)?;
        let Some((position, batch)) = scanner.next_batch().map_err(ScanError::into_fault)? else {
            break;
        };
        batch.check().map_err(|error| LogFault::Corrupt {
            path: path.to_owned(),
            position,
            reason: error.to_string(),
        })?;
        expected = Offset(batch.header.last_offset()).next();
    }
    Ok((scanner.position(), expected))
}

/// Proof that a copy is complete and durable. It is valid until the log changes. Pass it to [`Log::switch_to_future`].
#[derive(Debug)]
#[must_use = "the log moves only in Log::switch_to_future"]
pub struct CompletedCopy {
    txn_checksums: TxnIndexChecksums,
}

impl Log {
    /// Copies the remainder. Returns `None` if too much is left to copy.
    ///
    /// # Errors
    /// I/O errors of either disk. The copy is then unusable, and must be removed.
    pub fn complete_copy(
        &mut self,
        copy: &mut FutureLog,
        topic: TopicId,
    ) -> Result<Option<CompletedCopy>, LogFault> {
        self.apply_pending_renames()?;
        let current = self.published.load_full();
        copy.remove_stale_segments(&current)?;
        if copy.size_bytes() + FINAL_COPY_BYTES < self.view().size_bytes() {
            return Ok(None);
        }
        self.cleaner_state.abort();
        while !copy.step(&current, u32::MAX)?.has_caught_up {}
        copy.copy_sidecar_files(self.active_segment())?;
        copy.write_synced(
            &file_name(self.bounds.log_end, ".snapshot"),
            &snapshot::encode(&self.producers),
        )?;
        copy.write_synced(
            EPOCH_CHECKPOINT,
            checkpoint::format_epochs(self.epochs.entries()).as_bytes(),
        )?;
        let txn_checksums = txn_index_checkpoint::compute(&self.segments)?;
        copy.write_synced(
            TXN_INDEX_CHECKPOINT,
            txn_index_checkpoint::format(&txn_checksums).as_bytes(),
        )?;
        let listed = self.segment_checkpoint(0..0).format();
        if !listed.is_empty() {
            copy.write_synced(SEGMENT_CHECKPOINT, listed.as_bytes())?;
        }
        let metadata = checkpoint::format_partition_metadata(topic);
        let path = copy.dir.join(PARTITION_METADATA);
        let disk = &*copy.host.disk;
        disk.sync_dir(&copy.dir)
            .map_err(LogFault::io("sync", &copy.dir))?;
        host::replace_file(disk, &path, metadata.as_bytes()).map_err(LogFault::io("write", &path))?;
        Ok(Some(CompletedCopy { txn_checksums }))
    }

    /// Switches the log to its copy. `rename` moves the copy to `dir` and renames the current directory away. Readers
    /// that find a file missing wait meanwhile.
    ///
    /// # Errors
    /// Errors from `rename`, which must have undone its changes. The log then stays where it was.
    pub fn switch_to_future(
        &mut self,
        copy: CompletedCopy,
        dir: &Path,
        rename: impl FnOnce() -> Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        let shared = Arc::clone(&self.shared);
        let _renaming = shared
            .rename_lock
            .lock()
            .expect("a thread must not panic while it renames");
        let renamed = rename();
        if renamed.is_ok() {
            for segment in &mut self.segments {
                segment.retire();
                *segment = Arc::new(segment.relocated(&self.host.disk, dir));
            }
            self.dir = dir.to_owned();
            self.txn_checksums = copy.txn_checksums;
            self.segment_checkpoint_crc = None;
            self.mark_all_durable();
        }
        // A reader that missed a file retries, even if the rename was undone.
        self.publish_segments(self.segments.clone().into());
        renamed
    }

    /// Discards pending and in-flight syncs, which apply only to the old files.
    fn mark_all_durable(&mut self) {
        self.generation += 1;
        self.release_journal();
        self.sync_state = Arc::default();
        self.unsynced = UnsyncedFiles::default();
        self.recovery_point = self.bounds.log_end;
        self.snapshot_offset = Some(self.bounds.log_end);
        self.identity_state = IdentityState::Durable;
        self.sidecar_state = SidecarState::Trusted;
        self.active.has_partial_write = false;
    }
}
