//! Queries and reports resource exhaustion in the log directories.
//!
//! This module must not keep counts. [`super::exhaustion_state`] does the counting.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use ids::DirectoryId;
use local_log::LogFault;
use tracing::{debug, info, warn};

use super::LogDirs;
use super::directory::{DirIndex, DiskSpace};

/// A disk is full if its free space is below both this and 1% of its size, as in `millrace status`.
const MIN_FREE_BYTES: u64 = 64 << 20;
const MIN_FREE_DIVISOR: u64 = 100;
/// The time for which syncs may fail with "no space" although the file system reports free space.
const BACKING_STORE_FULL_TIMEOUT: Duration = Duration::from_secs(2);

impl LogDirs {
    /// Returns true if any directory's disk is full. Deletable files are then removed immediately.
    pub fn is_any_full(&self) -> bool {
        self.exhaustion.lock().iter().any(|state| state.is_full())
    }

    /// Waits until a write fails because a disk is full.
    pub async fn wait_for_disk_full(&self) {
        self.disk_full_notify.notified().await;
    }

    /// Returns the directories whose disks are full, rechecking the free space of each. A nearly full disk still
    /// counts, because it would accept one small batch and reject the next.
    pub fn full_dirs(&self) -> BTreeSet<DirectoryId> {
        let exhaustion = self.exhaustion.lock().clone();
        let full = exhaustion.iter().enumerate().filter(|(_, state)| state.is_full());
        full.filter(|(index, _)| {
            !self.is_offline(DirIndex(*index)) && !self.check_space_freed(DirIndex(*index))
        })
        .map(|(index, _)| self.dirs[index].id)
        .collect()
    }

    fn check_space_freed(&self, dir: DirIndex) -> bool {
        let path = &self.dirs[dir.0].path;
        let has_space = self.space(path).is_some_and(has_free_space);
        let is_cleared = has_space && self.exhaustion.lock()[dir.0].maybe_clear_full(self.now());
        if is_cleared {
            info!(directory = %path.display(), "the disk has free space again");
        }
        is_cleared
    }

    /// Returns a disk failure if syncs keep failing with "no space" although the file system has free space. See
    /// [`backing_store_fault`].
    pub fn backing_store_fault(
        &self,
        dir: DirIndex,
        fault: &LogFault,
        duration: Duration,
    ) -> Option<LogFault> {
        let space = self.space(&self.dirs[dir.0].path)?;
        backing_store_fault(fault, duration, space.free_bytes)
    }

    /// Logs that the machine ran out of file descriptors or memory. This is not a disk failure.
    pub(super) fn report_shortage(
        &self,
        dir: DirIndex,
        operation: &'static str,
        subject: &dyn Display,
        fault: &LogFault,
    ) {
        // The sync that this write waits for has logged its own failure.
        if is_pending_sync(fault) {
            debug!(what = operation, whom = %subject, %fault, "operation failed: it waits for an fsync");
            return;
        }
        match self.exhaustion.lock()[dir.0].record_shortage(self.now()) {
            Some(refused) => warn!(refused, last = operation, whom = %subject, %fault,
                "out of file descriptors or memory, or at the file size limit; the failed operations will be retried"),
            None => {
                debug!(what = operation, whom = %subject, %fault, "operation failed: out of file descriptors or memory")
            }
        }
    }
}

fn is_pending_sync(fault: &LogFault) -> bool {
    matches!(fault, LogFault::Exhausted { source, .. } if source.kind() == std::io::ErrorKind::WouldBlock)
}

const fn has_free_space(space: DiskSpace) -> bool {
    space.usable_bytes() >= MIN_FREE_BYTES || space.usable_bytes() >= space.total_bytes / MIN_FREE_DIVISOR
}

/// Detects a thin-provisioned or similar volume whose backing storage is full. That may last, and other brokers can
/// lead its partitions, so it counts as a failed disk.
fn backing_store_fault(fault: &LogFault, duration: Duration, free_bytes: u64) -> Option<LogFault> {
    let LogFault::DiskFull { path } = fault else {
        return None;
    };
    (duration >= BACKING_STORE_FULL_TIMEOUT && free_bytes >= MIN_FREE_BYTES).then(|| LogFault::Io {
        operation: "sync",
        path: path.clone(),
        source: std::io::Error::other(
            "the file system reports free space, but the underlying storage is full",
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn persistent_disk_full_despite_free_space_is_a_disk_failure() {
        let full = LogFault::DiskFull { path: "t-0".into() };
        let classify =
            |seconds, free_bytes| backing_store_fault(&full, Duration::from_secs(seconds), free_bytes);

        assert!(classify(2, MIN_FREE_BYTES).is_some_and(|fault| fault.is_log_dir_failure()));
        assert!(classify(1, MIN_FREE_BYTES).is_none(), "it may pass");
        assert!(classify(60, MIN_FREE_BYTES - 1).is_none(), "it is full");
    }
}
