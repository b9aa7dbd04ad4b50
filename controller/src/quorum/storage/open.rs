//! Opens a member's store, sync checkpoint and snapshots. The member starts only if they are intact.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use host::Disk;

use super::corruption::{classify_io_error, is_transient, operator_hint};
use super::log_store::{LogStore, StoreOpenError};
use super::mem_backend::MemMedium;
use super::reserve::DiskReserve;
use super::sled_backend::SledBackend;
use super::snapshots::{BlockingMode, LoadedSnapshot, SnapshotStore};
use super::writer::StoreWriter;

/// The pause between retries after a transient error.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
/// The warning is repeated after this many attempts.
const ATTEMPTS_PER_WARNING: u32 = 30;

/// The paths of the quorum's files.
#[derive(Clone, Debug)]
pub struct StorageLayout {
    pub store: PathBuf,
    pub checkpoint: PathBuf,
    pub snapshots: PathBuf,
}

impl StorageLayout {
    /// Returns the disk reserve, which is stored next to the checkpoint file.
    fn reserve(&self, disk: &Arc<dyn Disk>) -> DiskReserve {
        DiskReserve::new(disk.clone(), self.checkpoint.parent().unwrap_or(Path::new(".")))
    }

    /// Returns a layout with all files in one directory, for tests.
    #[must_use]
    pub fn in_dir(dir: &Path) -> StorageLayout {
        StorageLayout {
            store: dir.join("raft"),
            checkpoint: dir.join("floor"),
            snapshots: dir.join("snapshots"),
        }
    }
}

/// A store and its snapshots, verified to be intact.
pub struct RaftStorage {
    pub(crate) store: LogStore,
    pub(crate) snapshots: SnapshotStore,
    pub(crate) latest_snapshot: Option<LoadedSnapshot>,
}

impl RaftStorage {
    /// Opens the sled log and the snapshots.
    ///
    /// # Errors
    /// [`StoreOpenError`] if they cannot be used. Nothing is changed in that case.
    pub fn open(disk: &Arc<dyn Disk>, layout: &StorageLayout) -> Result<RaftStorage, StoreOpenError> {
        let store = open_log(disk, layout)?;
        let snapshots = SnapshotStore::open(disk.clone(), &layout.snapshots, BlockingMode::Threads)?;
        RaftStorage::from_parts(store, snapshots)
    }

    /// Calls [`RaftStorage::open`], and retries while disk space, file descriptors or memory are exhausted.
    ///
    /// # Errors
    /// As [`RaftStorage::open`].
    pub async fn open_with_retry(
        disk: &Arc<dyn Disk>,
        layout: &StorageLayout,
    ) -> Result<RaftStorage, StoreOpenError> {
        retry_transient(|| RaftStorage::open(disk, layout)).await
    }

    /// Opens an in-memory log and the snapshots without any thread, for simulations. Each commit takes `latency()` of
    /// the runtime's time.
    ///
    /// # Errors
    /// As [`RaftStorage::open`].
    pub fn in_memory(
        medium: &MemMedium,
        disk: &Arc<dyn Disk>,
        layout: &StorageLayout,
        latency: impl FnMut() -> Duration + Send + 'static,
    ) -> Result<RaftStorage, StoreOpenError> {
        if let Some(dir) = layout.checkpoint.parent() {
            disk.create_dir_all(dir)?;
        }
        let task = |backend, checkpoint, contents| {
            Ok(StoreWriter::start_task(backend, checkpoint, contents, latency))
        };
        let store = LogStore::open_with_writer(medium.open(), disk.as_ref(), &layout.checkpoint, task)?;
        let snapshots = SnapshotStore::open(disk.clone(), &layout.snapshots, BlockingMode::Inline)?;
        RaftStorage::from_parts(store, snapshots)
    }

    fn from_parts(store: LogStore, snapshots: SnapshotStore) -> Result<RaftStorage, StoreOpenError> {
        let newest = snapshots.load_latest()?;
        let end = newest.as_ref().and_then(|(meta, ..)| meta.last_log_id);
        if end < store.purged() {
            return Err(StoreOpenError::Corrupt(
                "gap between the newest readable snapshot and the start of the log".into(),
            ));
        }
        Ok(RaftStorage {
            store,
            snapshots,
            latest_snapshot: newest,
        })
    }
}

async fn retry_transient<T>(
    mut open: impl FnMut() -> Result<T, StoreOpenError>,
) -> Result<T, StoreOpenError> {
    let mut attempts = 0_u32;
    loop {
        let fault = match open() {
            Err(StoreOpenError::Io(fault)) if is_transient(&fault) => fault,
            done => return done,
        };
        if attempts.is_multiple_of(ATTEMPTS_PER_WARNING) {
            let next_step = operator_hint(&fault);
            tracing::warn!(%fault, next_step, "cannot open the metadata log; retrying");
        }
        attempts += 1;
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

/// Opens the sled log. Its contents are durable afterwards, even if an earlier process's fsync failed.
///
/// # Errors
/// [`StoreOpenError`] if it cannot be used. Its contents are unchanged in that case.
pub(crate) fn open_log(disk: &Arc<dyn Disk>, layout: &StorageLayout) -> Result<LogStore, StoreOpenError> {
    if let Some(dir) = layout.store.parent() {
        disk.create_dir_all(dir).map_err(classify_io_error)?;
    }
    let backend = SledBackend::open(disk, &layout.store, layout.reserve(disk))?;
    LogStore::open(backend, disk.as_ref(), &layout.checkpoint)
}

#[cfg(test)]
mod tests {
    use std::io::{self, ErrorKind};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn startup_retries_only_transient_errors() {
        let mut error_kinds = [
            ErrorKind::StorageFull,
            ErrorKind::OutOfMemory,
            ErrorKind::PermissionDenied,
        ]
        .into_iter();
        let result: Result<(), StoreOpenError> = retry_transient(|| {
            let kind = error_kinds.next().unwrap_or(ErrorKind::Other);
            Err(StoreOpenError::Io(io::Error::from(kind)))
        })
        .await;

        let error = result.err().map(|reason| reason.to_string()).unwrap_or_default();
        assert!(error.contains("read and write permission"), "{error}");
    }
}
