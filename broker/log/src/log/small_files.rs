//! The small files beside the segments, as a log writes them: the producers at an offset, and all of them again where nobody
//! knows whether the disk has them.
//!
//! Must not: sync. What is written here is noted, and the next sync job has it.

use std::io;
use std::path::{Path, PathBuf};

use host::{Disk, OpenMode};

use super::epochs_file::write_epochs;
use super::{Identity, Log, SmallFiles};
use crate::errors::LogFault;
use crate::files::{PARTITION_METADATA, file_name, write_whole};
use crate::producers::{Producers, snapshot};
use crate::segment::seals;

/// The producers that a file remembers; `None` if it is missing or not as it was written.
pub(crate) fn read_snapshot(disk: &dyn Disk, path: &Path) -> Result<Option<Producers>, LogFault> {
    match disk.read_file(path, snapshot::SNAPSHOT_BYTES_MAX) {
        Ok(bytes) => Ok(snapshot::decode(&bytes)),
        Err(e)
            if [
                io::ErrorKind::NotFound,
                io::ErrorKind::UnexpectedEof,
                io::ErrorKind::InvalidData,
            ]
            .contains(&e.kind()) =>
        {
            Ok(None)
        }
        Err(e) => Err(LogFault::io("read", path)(e)),
    }
}

impl Log {
    /// Writes the producers down as they are at the log end (T-10).
    pub(super) fn snapshot_producers(&mut self) -> Result<(), LogFault> {
        let path = self.dir.join(file_name(self.bounds.log_end, ".snapshot"));
        let bytes = snapshot::encode(&self.producers);
        write_whole(&*self.host.disk, &path, &bytes)?;
        self.note_unsynced(path);
        self.snapshot_at = Some(self.bounds.log_end);
        Ok(())
    }

    /// Writes down by what the next start knows the indexes of aborted transactions again. It can do without.
    pub(crate) fn seal_aborted(&mut self) -> Result<(), LogFault> {
        let sealed = seals::of(&self.segments).and_then(|now| {
            if now != self.seals {
                seals::write(&*self.host.disk, &self.dir, &now)?;
                self.seals = now;
            }
            Ok(())
        });
        match sealed {
            Err(fault) if fault.passes() => Ok(()),
            sealed => sealed,
        }
    }

    /// Writes everything again that the next start would read below the recovery point, if that is in doubt.
    pub(super) fn settle_small_files(&mut self) -> Result<(), LogFault> {
        // With a log that has no record nothing is lost, and its first one sees to the rest.
        if self.small_files == SmallFiles::AsWritten || self.identity == Identity::Written {
            return Ok(());
        }
        self.rewrite_small_file(self.dir.join(PARTITION_METADATA))?;
        let epochs = write_epochs(&*self.host.disk, &self.dir, &self.epochs)?;
        self.note_unsynced(epochs);
        for at in self.snapshots()? {
            // Older ones were synced before the recovery point passed them.
            if self.recovery_point <= at {
                self.rewrite_small_file(self.dir.join(file_name(at, ".snapshot")))?;
            }
        }
        self.small_files = SmallFiles::AsWritten;
        Ok(())
    }

    /// Writes a file again with its own contents, so that the next sync cannot skip it. The write is in place: a renamed
    /// copy is empty after a power loss, and a log without its topic ID is treated as a stray.
    pub(super) fn rewrite_small_file(&mut self, path: PathBuf) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        let bytes = match disk.read_file(&path, snapshot::SNAPSHOT_BYTES_MAX) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read.map_err(LogFault::io("read", &path))?,
        };
        let file = disk
            .open(&path, OpenMode::Write)
            .map_err(LogFault::io("open", &path))?;
        // A length of zero means the whole file.
        file.evict_page_cache(0, 0)
            .and_then(|()| file.write_at(&bytes, 0))
            .map_err(LogFault::io("write again", &path))?;
        self.note_unsynced(path);
        Ok(())
    }
}
