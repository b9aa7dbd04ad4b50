//! A segment in other files than before: cleaned and written under other names than it will have, or copied to another directory.

use std::path::Path;
use std::sync::Arc;

use host::Disk;

use super::index::{Entry, OffsetEntry, TimeEntry};
use super::{FileSizes, Segment, lazy};
use crate::errors::LogFault;
use crate::files::{CLEANED, LazyFile};
use ids::Offset;

impl Segment {
    /// An empty one for a cleaning to write.
    pub(crate) fn cleaned(disk: &Arc<dyn Disk>, dir: &Path, base: Offset) -> Result<Segment, LogFault> {
        let segment = Segment::unindexed(lazy(disk, dir, base, CLEANED), base, 0);
        let file = segment.log.get_or_create()?;
        file.set_len(0)
            .map_err(LogFault::io("truncate", segment.log.path()))?;
        Ok(segment)
    }

    /// The same, written out, under its own names. It can be read before they are given: its files are open.
    pub(crate) fn as_it_will_be(&self, disk: &Arc<dyn Disk>, dir: &Path) -> Result<Segment, LogFault> {
        let (sizes, lookups) = (self.file_sizes(), self.lookups());
        let [log, index, time_index, aborted] = Segment::paths(dir, self.base);
        let files = [
            self.log.renamed(log)?,
            lookups.offsets.file().renamed(index)?,
            lookups.times.file().renamed(time_index)?,
            match sizes.aborted {
                0 => LazyFile::new(disk.clone(), aborted),
                _ => self.aborted.file().renamed(aborted)?,
            },
        ];
        Ok(Segment::of_files(files, self.base, sizes))
    }

    /// The same in a directory that holds a copy of its records and of [`Segment::indexes`].
    pub(crate) fn in_another(&self, disk: &Arc<dyn Disk>, dir: &Path) -> Segment {
        let moved = Segment::on_disk(disk, dir, self.base, self.file_sizes());
        // That of the one that is being written may not be in its index yet.
        if let Some(peak) = *self.peak.lock().expect("nobody panics while looking a time up") {
            moved.set_peak(peak);
        }
        moved
    }

    /// What the files of its indexes hold, or would once they are written out, by their suffixes.
    pub(crate) fn indexes(&self) -> Result<Vec<(&'static str, Vec<u8>)>, LogFault> {
        let lookups = self.lookups();
        let mut indexes = vec![
            (".index", lookups.offsets.bytes()?),
            (".timeindex", lookups.times.bytes()?),
        ];
        let aborted = self.aborted.bytes()?;
        indexes.extend((!aborted.is_empty()).then_some((".txnindex", aborted)));
        Ok(indexes)
    }

    fn file_sizes(&self) -> FileSizes {
        let lookups = self.lookups();
        FileSizes {
            log: self.size(),
            index: (lookups.offsets.count() * OffsetEntry::SIZE) as u64,
            time_index: (lookups.times.count() * TimeEntry::SIZE) as u64,
            aborted: self.aborted.size_bytes(),
        }
    }

    /// It is replaced. A reader that still knows it must not open what gets its names.
    pub(crate) fn retire(&self) {
        let lookups = self.lookups();
        let files = [
            &self.log,
            lookups.offsets.file(),
            lookups.times.file(),
            self.aborted.file(),
        ];
        files.into_iter().for_each(LazyFile::retire);
    }
}
