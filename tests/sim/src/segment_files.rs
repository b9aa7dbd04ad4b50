//! Reads and damages the segment files of a broker without its help.
//!
//! A read through the broker would find damage on its behalf, and stop there. The checkers therefore read a damaged log from its
//! files, with the damage undone.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use host::{Disk, EntryKind, SimDisk};
use ids::Offset;
use parking_lot::Mutex;
use wire::batch::{Batch, Batches};

use crate::mounts::Mounts;

/// Far above the size of any segment in the simulation.
const SEGMENT_BYTES_MAX: u64 = 64 << 20;
/// The place of the leader epoch in a batch.
const LEADER_EPOCH_BYTES: Range<usize> = 12..16;

/// The segment files on the disks of one broker, and the damage done to them. Its clones share their state.
#[derive(Clone)]
pub struct SegmentFiles {
    mounts: Arc<Mounts>,
    damaged: Arc<Mutex<Vec<DamagedBatch>>>,
}

/// A batch stays listed after its repair, because a power loss can bring the old file back.
struct DamagedBatch {
    /// The names of the log and the segment, which a move to another log directory keeps.
    name: PathBuf,
    position: usize,
    damaged: Vec<u8>,
    intact: Bytes,
}

/// One segment, as it was written.
pub struct SegmentFile {
    pub path: PathBuf,
    pub base: Offset,
    /// Each batch with its position.
    pub batches: Vec<(usize, Batch)>,
    /// The offsets of the batches that are damaged on the disk.
    pub damaged: Vec<Range<Offset>>,
    /// The file ends with bytes that are no batch.
    pub has_remainder: bool,
    stored: Vec<u8>,
}

/// Returns the offsets of a batch.
#[must_use]
pub fn offsets_of(batch: &Batch) -> Range<Offset> {
    Offset(batch.header.base_offset)..Offset(batch.header.last_offset()).next()
}

impl SegmentFiles {
    /// Starts without damage.
    #[must_use]
    pub fn new(disks: &[SimDisk]) -> Self {
        Self {
            mounts: Arc::new(Mounts(disks.to_vec())),
            damaged: Arc::default(),
        }
    }

    /// Returns the directories of all logs.
    pub fn logs(&self) -> io::Result<Vec<PathBuf>> {
        let mut logs = Vec::new();
        for index in 0..self.mounts.0.len() {
            let dir = PathBuf::from(format!("/{index}/data"));
            for entry in self.mounts.list(&dir)? {
                // Stray directories and those pending deletion have a suffix.
                if entry.kind == EntryKind::Directory && !entry.name.contains('.') {
                    logs.push(dir.join(entry.name));
                }
            }
        }
        Ok(logs)
    }

    /// Fails if the disk of this log does.
    pub fn check_disk(&self, log: &Path) -> io::Result<()> {
        self.mounts.exists(log).map(drop)
    }

    /// Returns true if a segment of this log was ever damaged.
    #[must_use]
    pub fn was_damaged(&self, log: &Path) -> bool {
        let is_in_log = |batch: &DamagedBatch| batch.name.iter().next() == log.file_name();
        self.damaged.lock().iter().any(is_in_log)
    }

    /// Returns true if new segments are being written to replace some of this log.
    #[must_use]
    pub fn is_being_rewritten(&self, log: &Path) -> bool {
        let entries = self.mounts.list(log).unwrap_or_default();
        entries.iter().any(|entry| entry.name.ends_with(".cleaned"))
    }

    /// Returns true if some log still has damage.
    pub fn has_damage(&self) -> io::Result<bool> {
        for log in self.logs()?.iter().filter(|log| self.was_damaged(log)) {
            let segments = self.read(log, Offset::ZERO)?;
            if segments.iter().any(|segment| !segment.damaged.is_empty()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads the segments of a log, from the one that has `from` on. A log that was never written may have no directory.
    pub fn read(&self, log: &Path, from: Offset) -> io::Result<Vec<SegmentFile>> {
        if !self.mounts.exists(log)? {
            return Ok(Vec::new());
        }
        let mut files = Vec::new();
        for entry in self.mounts.list(log)? {
            if let Some(Ok(base)) = entry.name.strip_suffix(".log").map(str::parse) {
                files.push((Offset(base), log.join(entry.name)));
            }
        }
        let first = files.partition_point(|(base, _)| *base <= from).saturating_sub(1);
        let read = |(base, path)| self.read_segment(path, base);
        files.into_iter().skip(first).map(read).collect()
    }

    /// Gives the bytes from `at` on these values. Returns false if that changes nothing.
    pub fn overwrite(&self, segment: &SegmentFile, at: usize, bytes: &[u8]) -> io::Result<bool> {
        let mut changed = segment.stored.clone();
        changed[at..at + bytes.len()].copy_from_slice(bytes);
        for position in at..at + bytes.len() {
            let difference = changed[position] ^ segment.stored[position];
            for bit in (0..8).filter(|bit| difference & (1 << bit) != 0) {
                self.mounts.flip_bit(&segment.path, position as u64, bit)?;
            }
        }
        for (position, batch) in &segment.batches {
            let range = *position..position + batch.bytes.len();
            if changed[range.clone()] != segment.stored[range.clone()] {
                self.damaged.lock().push(DamagedBatch {
                    name: name_of(&segment.path),
                    position: *position,
                    damaged: changed[range].to_vec(),
                    intact: Bytes::copy_from_slice(&batch.bytes),
                });
            }
        }
        Ok(changed != segment.stored)
    }

    fn read_segment(&self, path: PathBuf, base: Offset) -> io::Result<SegmentFile> {
        let stored = self.mounts.read_file(&path, SEGMENT_BYTES_MAX)?;
        let mut written = stored.clone();
        let name = name_of(&path);
        for batch in self.damaged.lock().iter().filter(|batch| batch.name == name) {
            let range = batch.position..batch.position + batch.damaged.len();
            if stored.get(range.clone()) == Some(&batch.damaged) {
                written[range].copy_from_slice(&batch.intact);
            }
        }
        let mut batches = Vec::new();
        let mut damaged = Vec::new();
        let mut position = 0;
        for batch in Batches::new(written.into()).map_while(Result::ok) {
            let end = position + batch.bytes.len();
            if batch.bytes != stored[position..end] {
                damaged.push(offsets_of(&batch));
            }
            batches.push((position, batch));
            position = end;
        }
        Ok(SegmentFile {
            path,
            base,
            batches,
            damaged,
            has_remainder: position < stored.len(),
            stored,
        })
    }
}

impl SegmentFile {
    /// Returns the bytes that the disk has, with their damage.
    #[must_use]
    pub fn stored(&self) -> &[u8] {
        &self.stored
    }

    /// Returns true if a scrub could find damage. A log forgets the leader epochs below `log_start`, and nothing reads those.
    #[must_use]
    pub fn has_detectable_damage(&self, log_start: Offset) -> bool {
        let is_damaged = |(position, batch): &(usize, Batch)| {
            let is_deleted = offsets_of(batch).end <= log_start;
            let mut changed =
                (0..batch.bytes.len()).filter(|at| batch.bytes[*at] != self.stored[position + at]);
            changed.any(|at| !(is_deleted && LEADER_EPOCH_BYTES.contains(&at)))
        };
        self.has_remainder || self.batches.iter().any(is_damaged)
    }
}

/// Removes the mount point and the log directory from the path of a segment.
fn name_of(path: &Path) -> PathBuf {
    path.iter().skip(3).collect()
}
