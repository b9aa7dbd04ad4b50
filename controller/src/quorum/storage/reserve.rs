//! Space reserved on the metadata log disk. If another process fills the disk, a startup or a store rebuild can use it.
//!
//! This module must not be relied on: the process that fills the disk may take the released space.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{Disk, OpenMode};

use super::corruption::is_disk_full;

/// The file name in the metadata directory.
const NAME: &str = "metadata.reserve";
/// Enough for a new store with its first segments.
const RESERVE_BYTES: u64 = 8 * 1024 * 1024;
/// A smaller reserve is not allocated.
const RESERVE_BYTES_MIN: u64 = 1024 * 1024;

/// The reserve of one metadata directory.
#[derive(Clone, Debug)]
pub struct DiskReserve {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

impl DiskReserve {
    /// Creates a handle to the reserve in `dir`.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, dir: &Path) -> DiskReserve {
        DiskReserve {
            disk,
            path: dir.join(NAME),
        }
    }

    /// Returns true if the reserve is allocated.
    #[must_use]
    pub fn exists(&self) -> bool {
        self.disk.exists(&self.path).unwrap_or(false)
    }

    /// Allocates the reserve unless it exists, using at most half of the free space.
    ///
    /// # Errors
    /// I/O errors. Nothing is reserved in that case.
    pub fn allocate(&self, free_bytes: u64) -> io::Result<()> {
        let size_bytes = RESERVE_BYTES.min(free_bytes / 2);
        if size_bytes < RESERVE_BYTES_MIN || self.exists() {
            return Ok(());
        }
        let file = self.disk.open(&self.path, OpenMode::CreateOrWrite)?;
        let allocated = file.allocate(0, size_bytes);
        if allocated.is_err() {
            self.disk.remove_file(&self.path)?;
        }
        allocated
    }

    /// Runs `work`. If the disk is full, releases the reserve and runs it again.
    ///
    /// # Errors
    /// The error from `work`.
    pub fn release_if_full<T>(&self, mut work: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        match work() {
            Err(fault) if is_disk_full(&fault) && self.exists() => {
                tracing::warn!("the metadata log disk is full; releasing the reserved space");
                self.disk.remove_file(&self.path)?;
                let done = work()?;
                // A few blocks are usually enough, so reserve the rest before another process takes it.
                let dir = self.path.parent().unwrap_or(Path::new("."));
                if let Err(fault) = self.disk.free_bytes(dir).and_then(|free| self.allocate(free)) {
                    tracing::debug!(%fault, "cannot allocate the disk reserve again");
                }
                Ok(done)
            }
            done => done,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::OsDisk;

    #[test]
    fn reserve_is_released_once_and_only_when_the_disk_is_full() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = DiskReserve::new(Arc::new(OsDisk), dir.path());
        reserve.allocate(u64::MAX).unwrap();
        let mut tries = 0;
        let mut failing = |kind: io::ErrorKind| {
            let failed: io::Result<()> = reserve.release_if_full(|| {
                tries += 1;
                Err(kind.into())
            });
            assert_eq!(failed.unwrap_err().kind(), kind);
            (std::mem::take(&mut tries), reserve.exists())
        };

        assert_eq!(failing(io::ErrorKind::PermissionDenied), (1, true));
        assert_eq!(failing(io::ErrorKind::StorageFull), (2, false));
        assert_eq!(failing(io::ErrorKind::StorageFull), (1, false));
    }

    #[test]
    fn reserve_is_allocated_again_after_the_operation() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = DiskReserve::new(Arc::new(OsDisk), dir.path());
        reserve.allocate(u64::MAX).unwrap();

        let mut tries = 0;
        let done = reserve.release_if_full(|| {
            tries += 1;
            if reserve.exists() {
                Err(io::ErrorKind::StorageFull.into())
            } else {
                Ok(tries)
            }
        });

        assert_eq!((done.unwrap(), reserve.exists()), (2, true));
    }
}
