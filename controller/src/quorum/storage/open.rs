//! What a member finds on its disk: the store with its floor, and the snapshots. It is started on what is whole, or not
//! at all.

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

/// Pause between two attempts at what the machine lacked something for.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
/// Who waits long is told of again after so many.
const ATTEMPTS_PER_WARNING: u32 = 30;

/// The files of the quorum.
#[derive(Clone, Debug)]
pub struct StorageLayout {
    /// The store.
    pub store: PathBuf,
    /// The floor under it.
    pub floor: PathBuf,
    /// Its snapshots.
    pub snapshots: PathBuf,
}

impl StorageLayout {
    /// The room that is kept for them, beside the floor.
    fn reserve(&self, disk: &Arc<dyn Disk>) -> DiskReserve {
        DiskReserve::new(disk.clone(), self.floor.parent().unwrap_or(Path::new(".")))
    }

    /// Everything below one folder, for drills.
    #[must_use]
    pub fn in_dir(dir: &Path) -> StorageLayout {
        StorageLayout {
            store: dir.join("raft"),
            floor: dir.join("floor"),
            snapshots: dir.join("snapshots"),
        }
    }
}

/// Store and snapshots, found to be whole.
pub struct RaftStorage {
    pub(crate) store: LogStore,
    pub(crate) snapshots: SnapshotStore,
    pub(crate) latest_snapshot: Option<LoadedSnapshot>,
}

impl RaftStorage {
    /// Opens the log on sled, and the snapshots.
    ///
    /// # Errors
    /// [`StoreOpenError`] when they may not be started on; nothing was changed then.
    pub fn open(disk: &Arc<dyn Disk>, layout: &StorageLayout) -> Result<RaftStorage, StoreOpenError> {
        let store = open_log(disk, layout)?;
        let snapshots = SnapshotStore::open(disk.clone(), &layout.snapshots, BlockingMode::Threads)?;
        RaftStorage::from_parts(store, snapshots)
    }

    /// As [`RaftStorage::open`], once the machine gives what that takes: a full disk, or want of descriptors or memory, is waited
    /// for.
    ///
    /// # Errors
    /// As [`RaftStorage::open`].
    pub async fn open_with_retry(
        disk: &Arc<dyn Disk>,
        layout: &StorageLayout,
    ) -> Result<RaftStorage, StoreOpenError> {
        retry_transient(|| RaftStorage::open(disk, layout)).await
    }

    /// Opens the log on a store in memory, whose every commit takes a `latency` of the runtime's time, and the
    /// snapshots: without any thread, for simulations.
    ///
    /// # Errors
    /// As [`RaftStorage::open`].
    pub fn in_memory(
        medium: &MemMedium,
        disk: &Arc<dyn Disk>,
        layout: &StorageLayout,
        latency: impl FnMut() -> Duration + Send + 'static,
    ) -> Result<RaftStorage, StoreOpenError> {
        if let Some(dir) = layout.floor.parent() {
            disk.create_dir_all(dir)?;
        }
        let task = |backend, floor, contents| Ok(StoreWriter::start_task(backend, floor, contents, latency));
        let store = LogStore::open_with_writer(medium.open(), disk.as_ref(), &layout.floor, task)?;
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

/// Opens the log on sled. What it holds is on the disk then, whatever an earlier process was told about that.
///
/// # Errors
/// [`StoreOpenError`] when it may not be started on; nothing that it says was changed then.
pub(crate) fn open_log(disk: &Arc<dyn Disk>, layout: &StorageLayout) -> Result<LogStore, StoreOpenError> {
    if let Some(dir) = layout.store.parent() {
        disk.create_dir_all(dir).map_err(classify_io_error)?;
    }
    let backend = SledBackend::open(disk, &layout.store, layout.reserve(disk))?;
    LogStore::open(backend, disk.as_ref(), &layout.floor)
}

#[cfg(test)]
mod tests {
    use std::io::{self, ErrorKind};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn startup_retries_only_transient_errors() {
        let mut responses = [
            ErrorKind::StorageFull,
            ErrorKind::OutOfMemory,
            ErrorKind::PermissionDenied,
        ]
        .into_iter();
        let storage: Result<(), StoreOpenError> = retry_transient(|| {
            let kind = responses.next().unwrap_or(ErrorKind::Other);
            Err(StoreOpenError::Io(io::Error::from(kind)))
        })
        .await;

        let refused = storage.err().map(|reason| reason.to_string()).unwrap_or_default();
        assert!(refused.contains("read and write permission"), "{refused}");
    }
}
