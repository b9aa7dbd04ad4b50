//! Writes the output segments of a compaction pass or a repair. They are named `*.cleaned` until the log's owner swaps them in
//! (L-42).
//!
//! This module must not take the last free disk space from producers, or leave unused files behind.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{File, WallMs};
use wire::batch::BatchHeader;

use super::segment_reader::{CancelToken, SourceSegment, Throttler};
use crate::config::LogConfig;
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
    pub(crate) has_empty_batches: bool,
    pub(crate) files: TempFiles,
    /// Dropped after the files, because the next writer may use their names.
    pub(crate) cancel_token: CancelToken,
}

impl SegmentReplacement {
    pub(crate) fn offsets(&self) -> Range<Offset> {
        self.old[0].segment.base..self.old[self.old.len() - 1].end
    }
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

/// The log for which segments are written.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub host: LogHost,
    pub dir: PathBuf,
    pub config: LogConfig,
    pub cancel_token: CancelToken,
}

impl Target {
    /// Removes leftover `.cleaned` files. One of them would make recovery undo a later replacement whose old segments
    /// may already be gone (L-18).
    pub(crate) fn remove_leftovers(&self) -> Result<(), LogFault> {
        let Target { host, dir, .. } = self;
        let entries = host.disk.list(dir).map_err(LogFault::io("list", dir))?;
        let mut leftovers = entries.iter().filter(|entry| entry.name.ends_with(CLEANED));
        leftovers.try_for_each(|entry| remove_if_exists(&*host.disk, &dir.join(&entry.name)))
    }
}

/// The output for a group of consecutive segments.
pub(crate) struct SegmentWriter {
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
    has_empty_batches: bool,
    files: TempFiles,
    target: Target,
}

impl SegmentWriter {
    pub(crate) fn new(target: Target, base: Offset) -> Result<SegmentWriter, LogFault> {
        let mut output = SegmentWriter {
            old: Vec::new(),
            new: Vec::new(),
            buffer: Vec::new(),
            bytes_since_index: 0,
            written_back: 0,
            size_bytes: 0,
            first_timestamp: None,
            is_changed: false,
            has_empty_batches: false,
            files: TempFiles {
                host: target.host.clone(),
                paths: Vec::new(),
            },
            target,
        };
        output.start_segment(base)?;
        Ok(output)
    }

    /// Returns the segment that is being written.
    pub(crate) fn segment(&self) -> &Segment {
        self.new
            .last()
            .expect("the writer must have a segment, because it starts with one")
    }

    fn start_segment(&mut self, base: Offset) -> Result<(), LogFault> {
        let paths = Segment::paths(&self.target.dir, base);
        self.files
            .paths
            .extend(paths.iter().map(|path| with_suffix(path, CLEANED)));
        self.new.push(Segment::create_cleaned(
            &self.target.host.disk,
            &self.target.dir,
            base,
        )?);
        self.bytes_since_index = 0;
        self.written_back = 0;
        Ok(())
    }

    pub(crate) fn append(
        &mut self,
        header: &BatchHeader,
        records: &[u8],
        throttler: &mut Throttler<'_>,
    ) -> Result<(), CleaningError> {
        if !self.fits(header) {
            self.flush(throttler)?;
            self.is_changed = true;
            self.start_segment(Offset(header.base_offset))?;
        }
        let segment = self
            .new
            .last()
            .expect("the writer must have a segment, because it starts with one");
        let interval = self.target.config.index_interval_bytes;
        segment.index_batch(header, segment.size(), &mut self.bytes_since_index, interval)?;
        self.buffer.extend_from_slice(&header.to_bytes());
        self.buffer.extend_from_slice(records);
        self.has_empty_batches |= header.record_count == 0;
        self.size_bytes += header.size() as u64;
        self.first_timestamp = self
            .first_timestamp
            .or(Some(header.max_timestamp).filter(|time| *time >= 0));
        if self.buffer.len() < throttler.buffer_bytes as usize {
            Ok(())
        } else {
            self.flush(throttler)
        }
    }

    /// Returns true if the batch fits the current segment. Batches may grow on recompression, and offsets may be far
    /// apart (BC-096).
    fn fits(&self, header: &BatchHeader) -> bool {
        let segment = self.segment();
        let source_bytes = self.old.last().map_or(0, |source| source.segment.size());
        let limit = self
            .target
            .config
            .segment_bytes
            .max(source_bytes / MAX_OUTPUT_SEGMENTS);
        let is_full =
            segment.size() > 0 && u64::from(limit) < u64::from(segment.size()) + header.size() as u64;
        !is_full && header.last_offset() - segment.base.0 <= i64::from(i32::MAX)
    }

    /// Indexes the transaction that the last appended marker aborts.
    pub(crate) fn append_aborted_txn(&self, entry: AbortedTxn) -> Result<(), LogFault> {
        self.segment().txn_index.append(entry)
    }

    fn flush(&mut self, throttler: &mut Throttler<'_>) -> Result<(), CleaningError> {
        let segment = self
            .new
            .last()
            .expect("the writer must have a segment, because it starts with one");
        let file = segment.log.get()?;
        let path = segment.log.path();
        let end = u64::from(segment.size());
        let free = self.target.host.disk.free_bytes(&self.target.dir);
        let needed = self.buffer.len() as u64 + self.size_bytes.min(RESERVED_DISK_BYTES);
        if free.map_err(LogFault::io("check the free space of", &self.target.dir))? < needed {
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
    pub(crate) fn finish(
        mut self,
        throttler: &mut Throttler<'_>,
    ) -> Result<Option<SegmentReplacement>, CleaningError> {
        if !self.is_changed && self.old.len() == 1 {
            self.files.remove()?;
            return Ok(None);
        }
        self.flush(throttler)?;
        // Retention uses the modification time if records have no timestamp.
        let last = &self
            .old
            .last()
            .expect("the output must have at least one source segment")
            .segment
            .log;
        let modified = match last.get_uncached() {
            // A repair may replace a file that is gone.
            Err(fault) if fault.is_damage() => None,
            file => Some(file?.modified().map_err(LogFault::io("stat", last.path()))?),
        };
        let mut new = Vec::new();
        for segment in &self.new {
            segment.unload()?;
            sync_files(&segment.take_unsynced_files()?, modified, segment.log.path())?;
            new.push(Arc::new(
                segment.with_final_names(&self.target.host.disk, &self.target.dir)?,
            ));
        }
        Ok(Some(SegmentReplacement {
            old: self.old,
            new,
            has_empty_batches: self.has_empty_batches,
            cancel_token: self.target.cancel_token,
            files: self.files,
        }))
    }
}

fn sync_files(files: &[Arc<dyn File>], modified: Option<WallMs>, path: &Path) -> Result<(), LogFault> {
    for file in files {
        if let Some(modified) = modified {
            file.set_modified(modified)
                .map_err(LogFault::io("set the modification time of", path))?;
        }
        #[cfg(feature = "mutants")]
        if crate::mutants::cleaned_segment_not_synced() {
            continue;
        }
        file.sync_all().map_err(LogFault::io("sync", path))?;
    }
    Ok(())
}
