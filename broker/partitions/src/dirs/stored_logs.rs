//! The log directories' part in the recovery from a metadata rollback: lists the stored logs, and puts adopted strays back.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::log_trust::Distrust;
use ids::{PartitionId, PartitionIndex};
use local_log::{LogDir, LogFault, PartitionDir, StoredEnd, TopicPartition};
use metadata::rollback::{ReplicaLog, StoredLog, StoredLogs};
use tracing::{info, warn};

use super::LogDirs;
use super::directory::DirIndex;

impl LogDirs {
    /// Lists every log and stray. The logs in place may be open, so their ends are not read. Blocks on the disks.
    pub fn list_stored_logs(&self) -> StoredLogs {
        self.stored_logs(|_, _| Ok(StoredEnd::default()))
    }

    /// Recovers every log, none of which may be open, and lists them with their ends. Blocks on the disks.
    pub fn recover_stored_logs(&self) -> StoredLogs {
        self.stored_logs(|dir, partition| {
            self.finish_replay(partition)?;
            let end = self.dirs[dir.0]
                .log_dir
                .lock()
                .recover_end(partition, self.clock.wall())?;
            if end.lacks_records {
                self.distrust(partition, Distrust::Incomplete);
            }
            Ok(end)
        })
    }

    fn stored_logs(
        &self,
        end_of: impl Fn(DirIndex, &TopicPartition) -> Result<StoredEnd, LogFault>,
    ) -> StoredLogs {
        // First, so that a log that gets its directory meanwhile is not missed.
        let mut found = self.empty_stored_logs();
        let (listed, mut is_incomplete) = self.partition_dirs();
        for (dir, log, is_stray) in listed {
            // The lock is taken for each log, because lanes need it to open and checkpoint logs.
            let log_dir = self.dirs[dir.0].log_dir.lock();
            let Some(partition) = partition_id(&log_dir, &log) else {
                // A crash while a log is created leaves a directory without a topic ID. That of a diskless log can have
                // an empty segment at any offset.
                let has_records = log_dir.segment_bytes(&log) > 0;
                if !is_stray && (has_records || log_dir.read_topic_id(&log).is_err()) {
                    warn!(partition = %log.partition, "cannot read the topic ID of a log for the report to the controller");
                    is_incomplete = true;
                }
                continue;
            };
            drop(log_dir);
            let end = if is_stray {
                Ok(self.dirs[dir.0].log_dir.lock().stray_end(&log))
            } else {
                end_of(dir, &log.partition)
            };
            match end {
                Ok(end) => {
                    // Nothing has kept track of a stray.
                    let is_untrusted = is_stray || self.distrust_of(&log.partition).is_some();
                    let log_dir = self.dirs[dir.0].log_dir.lock();
                    found.push(StoredLog {
                        has_remote_records: log_dir.has_remote_records(&log),
                        size_bytes: log_dir.segment_bytes(&log),
                        topic_name: log.partition.topic,
                        partition,
                        directory: self.id(dir),
                        is_stray,
                        log: replica_log(end, is_untrusted),
                    });
                }
                Err(fault) => {
                    warn!(partition = %log.partition, %fault, "cannot read a log for the report to the controller");
                    is_incomplete = true;
                }
            }
        }
        StoredLogs { found, is_incomplete }
    }

    fn empty_stored_logs(&self) -> Vec<StoredLog> {
        let mut found = Vec::new();
        for dir in (0..self.count())
            .map(DirIndex)
            .filter(|dir| !self.is_offline(*dir))
        {
            for (name, topic) in self.dirs[dir.0].log_dir.lock().empty_logs() {
                found.push(StoredLog {
                    has_remote_records: false,
                    size_bytes: 0,
                    topic_name: name.topic.clone(),
                    partition: PartitionId {
                        topic: *topic,
                        index: PartitionIndex(name.partition),
                    },
                    directory: self.id(dir),
                    is_stray: false,
                    log: replica_log(StoredEnd::default(), self.distrust_of(name).is_some()),
                });
            }
        }
        found
    }

    /// Returns each partition directory and whether it is a stray, and true if the list may lack a log.
    fn partition_dirs(&self) -> (Vec<(DirIndex, PartitionDir, bool)>, bool) {
        let mut found = Vec::new();
        let mut is_incomplete = !self.promote_future_logs();
        for dir in (0..self.dirs.len()).map(DirIndex) {
            if self.is_offline(dir) {
                is_incomplete = true;
                continue;
            }
            let log_dir = self.dirs[dir.0].log_dir.lock();
            for (listed, is_stray) in [(log_dir.partitions(), false), (log_dir.strays(), true)] {
                match listed {
                    Ok(logs) => found.extend(logs.into_iter().map(|log| (dir, log, is_stray))),
                    Err(fault) => {
                        warn!(%fault, "cannot list the logs of a log directory");
                        is_incomplete = true;
                    }
                }
            }
        }
        (found, is_incomplete)
    }

    /// Puts the best stray of each of these partitions back in place, unless the partition has a log.
    ///
    /// # Errors
    /// Disk errors.
    pub fn restore_strays(&self, partitions: &BTreeSet<PartitionId>) -> Result<(), LogFault> {
        let mut best: BTreeMap<PartitionId, (_, DirIndex, PartitionDir)> = BTreeMap::new();
        for (dir, log, is_stray) in self.partition_dirs().0 {
            let log_dir = self.dirs[dir.0].log_dir.lock();
            if is_stray && let Some(id) = partition_id(&log_dir, &log).filter(|id| partitions.contains(id)) {
                let end = log_dir.stray_end(&log);
                let rank = (end.last_epoch, end.log_end);
                if best.get(&id).is_none_or(|(other, ..)| *other < rank) {
                    best.insert(id, (rank, dir, log));
                }
            }
        }
        for (id, (_, dir, stray)) in best {
            if self.free_name_for(&stray, id)? {
                let _owners = self.owners.lock();
                self.dirs[dir.0].log_dir.lock().restore_stray(&stray)?;
                self.locations.lock().insert(stray.partition.clone(), dir);
                self.distrust(&stray.partition, Distrust::Unproven);
                info!(partition = %stray.partition, "restored a stray log, because its topic was adopted");
            }
        }
        Ok(())
    }

    /// Sets aside a log of another topic that has the stray's name. Returns false if the partition already has a log.
    fn free_name_for(&self, stray: &PartitionDir, id: PartitionId) -> Result<bool, LogFault> {
        let Some(dir) = self.locations.lock().get(&stray.partition).copied() else {
            return Ok(true);
        };
        let log_dir = self.dirs[dir.0].log_dir.lock();
        let in_place = PartitionDir {
            path: log_dir.partition_path(&stray.partition),
            partition: stray.partition.clone(),
        };
        let is_same = partition_id(&log_dir, &in_place) == Some(id)
            || log_dir.empty_logs().get(&stray.partition) == Some(&id.topic);
        drop(log_dir);
        if is_same {
            return Ok(false);
        }
        self.rename_as_stray(&stray.partition)?;
        self.owners.lock().claim(stray.partition.clone(), id.topic);
        Ok(true)
    }
}

fn partition_id(log_dir: &LogDir, log: &PartitionDir) -> Option<PartitionId> {
    Some(PartitionId {
        topic: log_dir.topic_id_of(log)?,
        index: PartitionIndex(log.partition.partition),
    })
}

fn replica_log(end: StoredEnd, is_untrusted: bool) -> ReplicaLog {
    ReplicaLog {
        last_epoch: end.last_epoch,
        last_epoch_start: end.last_epoch_start,
        log_end: end.log_end,
        high_watermark: end.high_watermark,
        is_untrusted,
    }
}
