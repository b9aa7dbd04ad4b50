//! The segments that a cleaning writes, `*.cleaned` until the owner of the log puts them in their place (L-42).
//!
//! Must not: take the last room of a disk from producers, or leave a file behind that nobody wants.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{File, WallMs};
use wire::batch::BatchHeader;

use super::order::Order;
use super::walk::{Pace, Source, Wanted};
use crate::errors::{CleaningStop, LogFault};
use crate::files::{CLEANED, LogHost, remove_if_there, with_ending};
use crate::segment::{AbortedEntry, Segment};
use ids::Offset;

/// The disk is told to write after so much: a sync of a whole segment at once would hold up everybody else's.
const WRITTEN_BACK_BYTES: u64 = 4 << 20;
/// A cleaning leaves as much room on the disk as it has taken, up to this.
const ROOM_LEFT_BYTES: u64 = 64 << 20;
/// One segment becomes no more than about so many, however much `segment.bytes` was lowered: all are open at a time.
const PARTS_MAX: u32 = 16;

/// Segments that are whole and durable, and those that they are to replace. Give it to [`crate::Log::replace`].
#[derive(Debug)]
#[must_use = "nothing is cleaned until the log has it"]
pub struct Replacement {
    pub(crate) old: Vec<Source>,
    /// As they will be called, with their files open.
    pub(crate) new: Vec<Arc<Segment>>,
    pub(crate) wanted: Wanted,
    pub(crate) files: Unclaimed,
}

/// Files that go unless somebody takes them.
#[derive(Debug)]
pub(crate) struct Unclaimed {
    host: LogHost,
    paths: Vec<PathBuf>,
}

impl Unclaimed {
    pub(crate) fn claim(&mut self) {
        self.paths.clear();
    }

    fn remove(&mut self) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        self.paths
            .drain(..)
            .try_for_each(|path| remove_if_there(disk, &path))
    }
}

impl Drop for Unclaimed {
    fn drop(&mut self) {
        // What stays goes before the next cleaning, or at the next start.
        drop(self.remove());
    }
}

/// What some segments that follow each other become.
pub(super) struct Output {
    pub old: Vec<Source>,
    /// The last one is being written.
    new: Vec<Segment>,
    buffer: Vec<u8>,
    since_index: u32,
    written_back: u64,
    pub size_bytes: u64,
    /// The time of the first batch that has one.
    pub first_time: Option<i64>,
    pub is_changed: bool,
    files: Unclaimed,
}

impl Output {
    pub(super) fn new(order: &Order, base: Offset) -> Result<Output, LogFault> {
        let mut output = Output {
            old: Vec::new(),
            new: Vec::new(),
            buffer: Vec::new(),
            since_index: 0,
            written_back: 0,
            size_bytes: 0,
            first_time: None,
            is_changed: false,
            files: Unclaimed {
                host: order.host.clone(),
                paths: Vec::new(),
            },
        };
        output.begin_segment(order, base)?;
        Ok(output)
    }

    /// The one that is being written.
    pub(super) fn segment(&self) -> &Segment {
        self.new.last().expect("it is begun with one")
    }

    fn begin_segment(&mut self, order: &Order, base: Offset) -> Result<(), LogFault> {
        let paths = Segment::paths(&order.dir, base);
        self.files
            .paths
            .extend(paths.iter().map(|path| with_ending(path, CLEANED)));
        self.new
            .push(Segment::cleaned(&order.host.disk, &order.dir, base)?);
        (self.since_index, self.written_back) = (0, 0);
        Ok(())
    }

    pub(super) fn append(
        &mut self,
        order: &Order,
        header: &BatchHeader,
        records: &[u8],
        pace: &mut Pace<'_>,
    ) -> Result<(), CleaningStop> {
        if !self.fits(order, header) {
            self.write(order, pace)?;
            self.is_changed = true;
            self.begin_segment(order, Offset(header.base_offset))?;
        }
        let segment = self.new.last().expect("it is begun with one");
        let interval = order.config.index_interval_bytes;
        segment.note(header, segment.size(), &mut self.since_index, interval)?;
        self.buffer.extend_from_slice(&header.to_bytes());
        self.buffer.extend_from_slice(records);
        self.size_bytes += header.size() as u64;
        self.first_time = self
            .first_time
            .or(Some(header.max_timestamp).filter(|time| 0 <= *time));
        match self.buffer.len() < pace.buffer_bytes as usize {
            true => Ok(()),
            false => self.write(order, pace),
        }
    }

    /// Batches may grow when they are compressed again, and offsets may be far apart (BC-096).
    fn fits(&self, order: &Order, header: &BatchHeader) -> bool {
        let segment = self.segment();
        let source_bytes = self.old.last().map_or(0, |source| source.segment.size());
        let limit = order.config.segment_bytes.max(source_bytes / PARTS_MAX);
        let is_full =
            0 < segment.size() && u64::from(limit) < u64::from(segment.size()) + header.size() as u64;
        !is_full && header.last_offset() - segment.base.0 <= i64::from(i32::MAX)
    }

    /// The marker that was appended last aborts this transaction.
    pub(super) fn aborted(&self, entry: AbortedEntry) -> Result<(), LogFault> {
        self.segment().aborted.append(entry)
    }

    fn write(&mut self, order: &Order, pace: &mut Pace<'_>) -> Result<(), CleaningStop> {
        let segment = self.new.last().expect("it is begun with one");
        let (file, path, end) = (segment.log.get()?, segment.log.path(), u64::from(segment.size()));
        let free = order.host.disk.free_bytes(&order.dir);
        let needed = self.buffer.len() as u64 + self.size_bytes.min(ROOM_LEFT_BYTES);
        if free.map_err(LogFault::io("look at", &order.dir))? < needed {
            return Err(CleaningStop::NoRoom);
        }
        file.write_at(&self.buffer, end - self.buffer.len() as u64)
            .map_err(LogFault::io("write to", path))?;
        if WRITTEN_BACK_BYTES <= end - self.written_back {
            file.start_writeback(self.written_back, end - self.written_back);
            self.written_back = end;
        }
        let written = self.buffer.len();
        self.buffer.clear();
        pace.moved(written)
    }

    /// Makes it durable; nothing where it would only replace a segment by itself.
    pub(super) fn finish(
        mut self,
        order: &Order,
        pace: &mut Pace<'_>,
    ) -> Result<Option<Replacement>, CleaningStop> {
        if !self.is_changed && self.old.len() == 1 {
            self.files.remove()?;
            return Ok(None);
        }
        self.write(order, pace)?;
        // Retention goes by it where records have no time.
        let last = &self.old.last().expect("it is made of a segment").segment.log;
        let modified = last
            .peek()?
            .modified()
            .map_err(LogFault::io("look at", last.path()))?;
        let mut new = Vec::new();
        for segment in &self.new {
            segment.unload()?;
            save(&segment.unsynced()?, modified, segment.log.path())?;
            new.push(Arc::new(segment.as_it_will_be(&order.host.disk, &order.dir)?));
        }
        Ok(Some(Replacement {
            old: self.old,
            new,
            wanted: order.wanted.clone(),
            files: self.files,
        }))
    }
}

fn save(files: &[Arc<dyn File>], modified: WallMs, path: &Path) -> Result<(), LogFault> {
    for file in files {
        file.set_modified(modified)
            .map_err(LogFault::io("set the time of", path))?;
        #[cfg(feature = "mutants")]
        if crate::mutants::cleaned_segment_not_synced() {
            continue;
        }
        file.sync_all().map_err(LogFault::io("sync", path))?;
    }
    Ok(())
}
