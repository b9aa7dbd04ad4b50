//! Moves a segment to different files: compaction writes it under temporary names, or a log move copies it to another
//! directory.

use std::path::Path;
use std::sync::Arc;

use host::Disk;

use super::index::{IndexEntry, OffsetEntry, TimeEntry};
use super::{FileSizes, Segment, lazy_files};
use crate::errors::LogFault;
use crate::files::{CLEANED, LazyFile};
use ids::Offset;

impl Segment {
    /// Creates an empty segment for a compaction pass to write.
    pub(crate) fn create_cleaned(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        base: Offset,
    ) -> Result<Segment, LogFault> {
        let segment = Segment::unindexed(lazy_files(disk, dir, base, CLEANED), base, 0);
        let file = segment.log.get_or_create()?;
        file.set_len(0)
            .map_err(LogFault::io("truncate", segment.log.path()))?;
        Ok(segment)
    }

    /// Returns this flushed segment under its final names. It is readable before the rename because its files are
    /// already open.
    pub(crate) fn with_final_names(&self, disk: &Arc<dyn Disk>, dir: &Path) -> Result<Segment, LogFault> {
        let sizes = self.file_sizes();
        let indexes = self.indexes();
        let [log, index, time_index, txn_index] = Segment::paths(dir, self.base);
        let files = [
            self.log.renamed(log)?,
            indexes.offsets.file().renamed(index)?,
            indexes.times.file().renamed(time_index)?,
            match sizes.txn_index {
                0 => LazyFile::new(disk.clone(), txn_index),
                _ => self.txn_index.file().renamed(txn_index)?,
            },
        ];
        Ok(Segment::from_files(files, self.base, sizes))
    }

    /// Returns this segment in a directory that holds a copy of its records and of [`Segment::index_contents`].
    pub(crate) fn relocated(&self, disk: &Arc<dyn Disk>, dir: &Path) -> Segment {
        let moved = Segment::on_disk(disk, dir, self.base, self.file_sizes());
        // The active segment's max timestamp may not be in its index yet.
        if let Some(max_time) = *self
            .max_timestamp
            .lock()
            .expect("the max timestamp lock is poisoned")
        {
            moved.set_max_timestamp(max_time);
        }
        moved
    }

    /// Returns the contents of the index files by suffix, including entries that are not written yet.
    pub(crate) fn index_contents(&self) -> Result<Vec<(&'static str, Vec<u8>)>, LogFault> {
        let lookups = self.indexes();
        let mut contents = vec![
            (".index", lookups.offsets.bytes()?),
            (".timeindex", lookups.times.bytes()?),
        ];
        let txn_index = self.txn_index.verified_bytes()?;
        contents.extend((!txn_index.is_empty()).then_some((".txnindex", txn_index)));
        Ok(contents)
    }

    fn file_sizes(&self) -> FileSizes {
        let indexes = self.indexes();
        FileSizes {
            log: self.size(),
            index: (indexes.offsets.count() * OffsetEntry::SIZE) as u64,
            time_index: (indexes.times.count() * TimeEntry::SIZE) as u64,
            txn_index: self.txn_index.size_bytes(),
        }
    }

    /// Marks the segment as replaced, so that a reader still holding it cannot open the files that take its names.
    pub(crate) fn retire(&self) {
        let indexes = self.indexes();
        let files = [
            &self.log,
            indexes.offsets.file(),
            indexes.times.file(),
            self.txn_index.file(),
        ];
        files.into_iter().for_each(LazyFile::retire);
    }
}
