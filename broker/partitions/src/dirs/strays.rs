//! Counts the stray logs. The count is kept in memory, so that a report or a scrape never waits for a disk.

use std::path::PathBuf;

use local_log::{LogFault, PartitionDir, TopicPartition};

use super::LogDirs;
use super::directory::DirIndex;

/// The stray logs of one log directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StrayLogs {
    pub count: u32,
    /// The size of their segments.
    pub bytes: u64,
}

impl LogDirs {
    /// Returns the stray logs of a directory.
    pub fn stray_logs(&self, dir: DirIndex) -> StrayLogs {
        let mut total = StrayLogs::default();
        for (_, bytes) in self.strays.lock().values().filter(|(at, _)| *at == dir) {
            total.count += 1;
            total.bytes += bytes;
        }
        total
    }

    /// Stops counting the stray logs that an operator has deleted, or that were adopted. Blocks on the disks.
    pub fn forget_removed_strays(&self) {
        let known = self.strays.lock().clone();
        for (path, (dir, _)) in known {
            if !self.is_offline(dir) && self.host.disk.exists(&path).is_ok_and(|exists| !exists) {
                self.strays.lock().remove(&path);
            }
        }
    }

    /// Counts the stray logs that earlier processes have left.
    pub(super) fn find_strays(&self) -> Result<(), LogFault> {
        for dir in (0..self.count()).map(DirIndex) {
            let found = self.dirs[dir.0].log_dir.lock().strays()?;
            for stray in found {
                self.count_stray(dir, stray.partition, stray.path);
            }
        }
        Ok(())
    }

    pub(super) fn count_stray(&self, dir: DirIndex, partition: TopicPartition, path: PathBuf) {
        let stray = PartitionDir { partition, path };
        let bytes = self.dirs[dir.0].log_dir.lock().segment_bytes(&stray);
        self.strays.lock().insert(stray.path, (dir, bytes));
    }
}
