//! The logs that one metadata change deletes. Their renames share one sync per log directory.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use super::dirs::DirIndex;
use super::shared::{LaneContext, PendingDeletion};

/// Renamed partition directories, with the delay before their removal.
#[derive(Default)]
pub struct DeletedLogs(BTreeMap<DirIndex, Vec<(PathBuf, Duration)>>);

impl DeletedLogs {
    /// Adds a directory that was renamed.
    pub fn add(&mut self, dir: DirIndex, path: PathBuf, delay: Duration) {
        self.0.entry(dir).or_default().push((path, delay));
    }

    /// Makes the renames durable and schedules the removals.
    pub fn finish(self, shared: &LaneContext) {
        for (dir, logs) in self.0 {
            if let Err(fault) = shared.dirs.sync(dir) {
                shared
                    .dirs
                    .report_fault(dir, "cannot delete a log", &logs[0].0.display(), &fault);
                // On a full disk, only the removal can free space.
                if !fault.is_retriable() {
                    continue;
                }
            }
            for (path, delay) in logs {
                shared.remove_later(delay, PendingDeletion::Partition(dir, path));
            }
        }
    }
}
