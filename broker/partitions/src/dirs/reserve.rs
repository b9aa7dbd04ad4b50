//! The free space that records must not take. A controller on the same disk needs it, and so do deletion and compaction, which
//! are the ways out of a full disk.

use std::path::Path;
use std::sync::atomic::Ordering;

use local_log::LogFault;

use super::LogDirs;
use super::directory::{DirIndex, DiskSpace};

/// A controller creates no topics with less than 64 MiB.
const DEFAULT_BYTES_MIN: u64 = 96 << 20;
/// Enough for a controller, and for compacting a segment of the default size.
const DEFAULT_BYTES_MAX: u64 = 2 << 30;
/// The free space is read again after this fraction of the reserve was written, because others write to the disk too.
const CHECKS_PER_RESERVE: u64 = 16;

impl LogDirs {
    /// Sets the reserve of each directory from `log.dir.reserved.bytes`.
    pub fn set_reserve(&self, configured_bytes: i64) {
        self.reserved_bytes.store(configured_bytes, Ordering::Relaxed);
        // After a restart, retention must hurry even if no client writes.
        for dir in (0..self.count()).map(DirIndex) {
            if let Err(fault) = self.admit_records(dir, 1) {
                self.report_fault(dir, "cannot take records", &"the log directory", &fault);
            }
        }
    }

    /// Checks that records of this size fit into a directory beside its reserve.
    ///
    /// # Errors
    /// They do not.
    pub fn admit_records(&self, dir: DirIndex, size_bytes: usize) -> Result<(), LogFault> {
        if self.reserved_bytes.load(Ordering::Relaxed) == 0 {
            return Ok(());
        }
        let open = &self.dirs[dir.0];
        let take = |bytes: u64| bytes.checked_sub(size_bytes as u64);
        if open
            .unchecked_bytes
            .try_update(Ordering::Relaxed, Ordering::Relaxed, take)
            .is_ok()
        {
            return Ok(());
        }
        // The write reports a disk that has failed.
        let Some(space) = self.space(&open.path) else {
            return Ok(());
        };
        let left = take(space.usable_bytes()).ok_or_else(|| LogFault::DiskFull {
            path: open.path.clone(),
        })?;
        let unchecked = left.min(space.reserved_bytes / CHECKS_PER_RESERVE);
        open.unchecked_bytes.store(unchecked, Ordering::Relaxed);
        Ok(())
    }

    /// Like [`Self::admit_records`], but these may take half of the reserve, so that consumers can still commit offsets, and
    /// transactions can end.
    ///
    /// # Errors
    /// They do not fit.
    pub fn admit_coordinator_records(&self, dir: DirIndex, size_bytes: usize) -> Result<(), LogFault> {
        let fits = |space: DiskSpace| space.reserved_bytes / 2 + size_bytes as u64 <= space.free_bytes;
        match self.admit_records(dir, size_bytes) {
            Err(_) if self.space(self.path(dir)).is_some_and(fits) => Ok(()),
            admitted => admitted,
        }
    }

    /// Returns the space of a directory's file system.
    pub(super) fn space(&self, path: &Path) -> Option<DiskSpace> {
        let disk = &self.host.disk;
        let total_bytes = disk.total_bytes(path).ok()?;
        let configured = u64::try_from(self.reserved_bytes.load(Ordering::Relaxed));
        Some(DiskSpace {
            total_bytes,
            free_bytes: disk.free_bytes(path).ok()?,
            reserved_bytes: configured.unwrap_or_else(|_| default_reserve(total_bytes)),
        })
    }
}

fn default_reserve(total_bytes: u64) -> u64 {
    let share = (total_bytes / 20).clamp(DEFAULT_BYTES_MIN, DEFAULT_BYTES_MAX);
    share.min(total_bytes / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_reserve_fits_small_and_large_disks() {
        let mib = |total_mib: u64| default_reserve(total_mib << 20) >> 20;

        assert_eq!([128, 1 << 10, 10 << 10, 1 << 20].map(mib), [32, 96, 512, 2048]);
    }
}
