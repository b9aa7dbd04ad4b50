//! Writes the output segments of a compaction pass. They are named `*.cleaned` until the log's owner swaps them in
//! (L-42).
//!
//! This module must not take the last free disk space from producers, or leave unused files behind.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{File, WallMs};
use wire::batch::BatchHeader;

use super::plan::CleaningPlan;
use super::segment_reader::{CancelToken, SourceSegment, Throttler};
use crate::errors::{CleaningError, LogFault};
use crate::files::{CLEANED, LogHost, remove_if_exists, with_suffix};
use crate::segment::{AbortedTxn, Segment};
use ids::Offset;

/// The bytes between writebacks. Syncing a whole segment at once would delay the syncs of all other logs.
const WRITEBACK_BYTES: u64 = 4 << 20;
/// A pass leaves as much free disk space as it has used, up to this amount.
const RESERVED_DISK_BYTES: u64 = 64 << 20;
/// The approximate maximum number of outputs per segment, however far `segment.bytes` was lowered. All of them are open
/// at once.
const MAX_OUTPUT_SEGMENTS: u32 = 16;

/// Complete, durable segments and the segments that they replace. Pass it to [`crate::Log::replace_segments`].
#[derive(Debug)]
#[must_use = "the cleaned segments take effect only in Log::replace_segments"]
pub struct SegmentReplacement {
    pub(crate) old: Vec<SourceSegment>,
    /// The new segments, with their final names and open files.
    pub(crate) new: Vec<Arc<Segment>>,
    pub(crate) cancel_token: CancelToken,
    pub(crate) files: TempFiles,
}

/// Files that are removed on drop unless they are kept.
#[derive(Debug)]
pub(crate) struct TempFiles {
    host: LogHost,
    paths: Vec<PathBuf>,
}

impl TempFiles {
    pub(crate) fn keep(&mut self) {
        self.paths.clear();
    }

    fn remove(&mut self) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        self.paths
            .drain(..)
            .try_for_each(|path| remove_if_exists(disk, &path))
    }
}

impl Drop for TempFiles {
    fn drop(&mut self) {
        // Leftovers are removed before the next pass or at the next startup.
        drop(self.remove());
    }
}

/// The output for a group of consecutive segments.
pub(super) struct SegmentWriter {
    pub old: Vec<SourceSegment>,
    /// The last one is being written.
    new: Vec<Segment>,
    buffer: Vec<u8>,
    bytes_since_index: u32,
    written_back: u64,
    pub size_bytes: u64,
    /// The timestamp of the first batch that has one.
    pub first_timestamp: Option<i64>,
    pub is_changed: bool,
    files: TempFiles,
}

impl SegmentWriter {
    pub(super) fn new(plan: &CleaningPlan, base: Offset) -> Result<SegmentWriter, LogFault> {
        let mut output = SegmentWriter {
            old: Vec::new(),
            new: Vec::new(),
            buffer: Vec::new(),
            bytes_since_index: 0,
            written_back: 0,
            size_bytes: 0,
            first_timestamp: None,
            is_changed: false,
            files: TempFiles {
                host: plan.host.clone(),
                paths: Vec::new(),
            },
        };
        output.start_segment(plan, base)?;
        Ok(output)
    }

    /// Returns the segment that is being written.
    pub(super) fn segment(&self) -> &Segment {
        self.new
            .last()
            .expect("the writer must have a segment, because it starts with one")
    }

    fn start_segment(&mut self, plan: &CleaningPlan, base: Offset) -> Result<(), LogFault> {
        let paths = Segment::paths(&plan.dir, base);
        self.files
            .paths
            .extend(paths.iter().map(|path| with_suffix(path, CLEANED)));
        self.new
            .push(Segment::create_cleaned(&plan.host.disk, &plan.dir, base)?);
        self.bytes_since_index = 0;
        self.written_back = 0;
        Ok(())
    }

    pub(super) fn append(
        &mut self,
        plan: &CleaningPlan,
        header: &BatchHeader,
        records: &[u8],
        throttler: &mut Throttler<'_>,
    ) -> Result<(), CleaningError> {
        if !self.fits(plan, header) {
            self.flush(plan, throttler)?;
            self.is_changed = true;
            self.start_segment(plan, Offset(header.base_offset))?;
        }
        let segment = self
            .new
            .last()
            .expect("the writer must have a segment, because it starts with one");
        let interval = plan.config.index_interval_bytes;
        segment.index_batch(header, segment.size(), &mut self.bytes_since_index, interval)?;
        self.buffer.extend_from_slice(&header.to_bytes());
        self.buffer.extend_from_slice(records);
        self.size_bytes += header.size() as u64;
        self.first_timestamp = self
            .first_timestamp
            .or(Some(header.max_timestamp).filter(|time| *time >= 0));
        if self.buffer.len() < throttler.buffer_bytes as usize {
            Ok(())
        } else {
            self.flush(plan, throttler)
        }
    }

    /// Returns true if the batch fits the current segment. Batches may grow on recompression, and offsets may be far
    /// apart (BC-096).
    fn fits(&self, plan: &CleaningPlan, header: &BatchHeader) -> bool {
        let segment = self.segment();
        let source_bytes = self.old.last().map_or(0, |source| source.segment.size());
        let limit = plan.config.segment_bytes.max(source_bytes / MAX_OUTPUT_SEGMENTS);
        let is_full =
            segment.size() > 0 && u64::from(limit) < u64::from(segment.size()) + header.size() as u64;
        !is_full && header.last_offset() - segment.base.0 <= i64::from(i32::MAX)
    }

    /// Indexes the transaction that the last appended marker aborts.
    pub(super) fn append_aborted_txn(&self, entry: AbortedTxn) -> Result<(), LogFault> {
        self.segment().txn_index.append(entry)
    }

    fn flush(&mut self, plan: &CleaningPlan, throttler: &mut Throttler<'_>) -> Result<(), CleaningError> {
        let segment = self
            .new
            .last()
            .expect("the writer must have a segment, because it starts with one");
        let file = segment.log.get()?;
        let path = segment.log.path();
        let end = u64::from(segment.size());
        let free = plan.host.disk.free_bytes(&plan.dir);
        let needed = self.buffer.len() as u64 + self.size_bytes.min(RESERVED_DISK_BYTES);
        if free.map_err(LogFault::io("check the free space of", &plan.dir))? < needed {
            return Err(CleaningError::DiskFull);
        }
        file.write_at(&self.buffer, end - self.buffer.len() as u64)
            .map_err(LogFault::io("write to", path))?;
        if end - self.written_back >= WRITEBACK_BYTES {
            file.start_writeback(self.written_back, end - self.written_back);
            self.written_back = end;
        }
        let written = self.buffer.len();
        self.buffer.clear();
        throttler.record_bytes(written)
    }

    /// Makes the output durable. Returns `None` if it would only replace a segment with an identical one.
    pub(super) fn finish(
        mut self,
        plan: &CleaningPlan,
        throttler: &mut Throttler<'_>,
    ) -> Result<Option<SegmentReplacement>, CleaningError> {
        if !self.is_changed && self.old.len() == 1 {
            self.files.remove()?;
            return Ok(None);
        }
        self.flush(plan, throttler)?;
        // Retention uses the modification time if records have no timestamp.
        let last = &self
            .old
            .last()
            .expect("the output must have at least one source segment")
            .segment
            .log;
        let modified = last
            .get_uncached()?
            .modified()
            .map_err(LogFault::io("stat", last.path()))?;
        let mut new = Vec::new();
        for segment in &self.new {
            segment.unload()?;
            sync_files(&segment.take_unsynced_files()?, modified, segment.log.path())?;
            new.push(Arc::new(segment.with_final_names(&plan.host.disk, &plan.dir)?));
        }
        Ok(Some(SegmentReplacement {
            old: self.old,
            new,
            cancel_token: plan.cancel_token.clone(),
            files: self.files,
        }))
    }
}

fn sync_files(files: &[Arc<dyn File>], modified: WallMs, path: &Path) -> Result<(), LogFault> {
    for file in files {
        file.set_modified(modified)
            .map_err(LogFault::io("set the modification time of", path))?;
        #[cfg(feature = "mutants")]
        if crate::mutants::cleaned_segment_not_synced() {
            continue;
        }
        file.sync_all().map_err(LogFault::io("sync", path))?;
    }
    Ok(())
}
