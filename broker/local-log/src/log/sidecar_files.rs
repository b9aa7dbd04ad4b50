//! The sidecar files of a log: writes producer snapshots, and rewrites all sidecar files when they may not be on disk.
//!
//! This module must not sync. Written files are recorded for the next sync job.

use std::io;
use std::path::{Path, PathBuf};

use host::{Disk, OpenMode};

use super::leader_epoch_checkpoint::write_epochs;
use super::{IdentityState, Log, SidecarState};
use crate::errors::LogFault;
use crate::files::{PARTITION_METADATA, file_name, replace_unsynced};
use crate::producer_state::{ProducerStateTable, snapshot};
use crate::segment::txn_index_checkpoint::{self, TXN_INDEX_CHECKPOINT};

/// Reads a producer snapshot. Returns `None` if it is missing or corrupt.
pub(crate) fn read_snapshot(disk: &dyn Disk, path: &Path) -> Result<Option<ProducerStateTable>, LogFault> {
    match disk.read_file(path, snapshot::MAX_SNAPSHOT_BYTES) {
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
    /// Writes a producer snapshot at the log end offset (T-10).
    pub(super) fn take_producer_snapshot(&mut self) -> Result<(), LogFault> {
        let path = self.dir.join(file_name(self.bounds.log_end, ".snapshot"));
        let bytes = snapshot::encode(&self.producers);
        replace_unsynced(&*self.host.disk, &path, &bytes)?;
        self.mark_unsynced(path);
        self.snapshot_offset = Some(self.bounds.log_end);
        Ok(())
    }

    /// Writes the checksums with which the next startup verifies the transaction indexes. Startup also works without
    /// them.
    pub(crate) fn checkpoint_txn_indexes(&mut self) -> Result<(), LogFault> {
        let result = txn_index_checkpoint::compute(&self.segments).and_then(|current| {
            if current != self.txn_checksums {
                txn_index_checkpoint::write(&*self.host.disk, &self.dir, &current)?;
                self.mark_unsynced(self.dir.join(TXN_INDEX_CHECKPOINT));
                self.txn_checksums = current;
            }
            Ok(())
        });
        match result {
            Err(fault) if fault.is_retriable() => Ok(()),
            result => result,
        }
    }

    /// Rewrites the sidecar files that the next startup would trust, if they may not be on disk.
    pub(super) fn rewrite_sidecar_files(&mut self) -> Result<(), LogFault> {
        // A log without records has nothing to lose, and its first append handles the rest.
        if self.sidecar_state == SidecarState::Trusted || self.identity_state == IdentityState::Written {
            return Ok(());
        }
        self.rewrite_sidecar_file(self.dir.join(PARTITION_METADATA))?;
        let epochs = write_epochs(&*self.host.disk, &self.dir, &self.epochs)?;
        self.mark_unsynced(epochs);
        for offset in self.snapshot_offsets()? {
            // Older ones were synced before the recovery point passed them.
            if self.recovery_point <= offset {
                self.rewrite_sidecar_file(self.dir.join(file_name(offset, ".snapshot")))?;
            }
        }
        self.sidecar_state = SidecarState::Trusted;
        Ok(())
    }

    /// Writes a file again with its own contents, so that the next sync cannot skip it. The write is in place: a renamed
    /// copy is empty after a power loss, and a log without its topic ID is treated as a stray.
    pub(super) fn rewrite_sidecar_file(&mut self, path: PathBuf) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        let bytes = match disk.read_file(&path, snapshot::MAX_SNAPSHOT_BYTES) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read.map_err(LogFault::io("read", &path))?,
        };
        let file = disk
            .open(&path, OpenMode::Write)
            .map_err(LogFault::io("open", &path))?;
        // A length of zero means the whole file.
        file.evict_page_cache(0, 0)
            .and_then(|()| file.write_at(&bytes, 0))
            .map_err(LogFault::io("rewrite", &path))?;
        self.mark_unsynced(path);
        Ok(())
    }
}
