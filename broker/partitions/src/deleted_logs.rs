//! Deletes the logs of removed replicas. The renames of one metadata change share one sync per log directory.
//!
//! A log is deleted only when this process has replayed the committed record that removes its topic or its replica, or has
//! a mirror copy it again. A log that the metadata merely lacks is renamed and kept.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use ids::PartitionId;
use local_log::TopicPartition;
use tracing::{debug, info, warn};

use crate::dirs::DirIndex;
use crate::outbox::PendingDeletion;
use crate::shared::LaneContext;

/// The log of a replica that is no longer on this broker.
pub struct RemovedLog {
    pub name: TopicPartition,
    pub dir: DirIndex,
    /// The time for which readers may still use the files.
    pub delay: Duration,
    /// The log was only a cache, which goes with every change of the leader.
    pub is_diskless: bool,
    /// The log may have the only copy of records that an unclean election gave up, so it becomes a stray.
    pub is_kept: bool,
}

/// A lane's deletions in progress.
#[derive(Default)]
pub struct DeletedLogs {
    /// Renamed partition directories, with the delay before their removal.
    renamed: BTreeMap<DirIndex, Vec<(PathBuf, Duration)>>,
    /// Logs whose rename ran out of a resource. While one remains, a graceful shutdown does not count as clean.
    failed: BTreeMap<PartitionId, RemovedLog>,
}

impl DeletedLogs {
    /// Renames a log's directory. Call [`DeletedLogs::finish`] afterwards.
    pub fn delete(&mut self, shared: &LaneContext, partition: PartitionId, log: RemovedLog) {
        let renamed = if log.is_kept {
            warn!(partition = %log.name, "the replica was reassigned after an unclean election; keeping its log as a stray");
            let kept = shared.dirs.keep_as_stray(&log.name, partition.topic);
            kept.map(|()| None)
        } else {
            shared.dirs.delete(&log.name, partition.topic)
        };
        match renamed {
            Ok(Some((dir, path))) => {
                if log.is_diskless {
                    debug!(partition = %log.name, "log deleted");
                } else {
                    info!(partition = %log.name, "log deleted");
                }
                self.renamed.entry(dir).or_default().push((path, log.delay));
            }
            Ok(None) => {}
            Err(fault) => {
                shared
                    .dirs
                    .report_fault(log.dir, "cannot delete a log", &log.name, &fault);
                if fault.is_retriable() {
                    self.failed.insert(partition, log);
                }
            }
        }
    }

    /// Keeps a log whose deletion failed, because the replica was assigned to this broker again.
    pub fn cancel(&mut self, partition: PartitionId) {
        self.failed.remove(&partition);
    }

    /// Retries the deletions that failed.
    pub fn retry(&mut self, shared: &LaneContext) {
        for (partition, log) in std::mem::take(&mut self.failed) {
            self.delete(shared, partition, log);
        }
        self.finish(shared);
    }

    /// Makes the renames durable and schedules the removals.
    pub fn finish(&mut self, shared: &LaneContext) {
        for (dir, logs) in std::mem::take(&mut self.renamed) {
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
                shared
                    .outbox
                    .remove_later(delay, PendingDeletion::Partition(dir, path));
            }
        }
    }
}
