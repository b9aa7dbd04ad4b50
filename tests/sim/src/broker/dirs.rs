//! A broker's log directories, each on its own disk: where each log is stored, and which directories are online.
//!
//! This module must not decide what a failed directory means. [`broker_core::lifecycle`] and [`broker_core::replica`]
//! decide that.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{SeededEntropy, SimDisk, WallMs};
use ids::{DirectoryId, Offset, TopicId};
use partition_log::{
    CleanShutdown, DirOwner, Log, LogConfig, LogDir, LogDirError, LogFault, LogHost, LogSummary, OpenReport,
    PartitionDir, TopicPartition,
};

use super::mounts::Mounts;

/// Index of a directory in the configured list.
pub(super) type DirIndex = usize;

struct Dir {
    log_dir: LogDir,
    failed: bool,
}

/// All log directories, open and locked.
pub(super) struct LogDirs {
    host: LogHost,
    all: Vec<Dir>,
    locations: BTreeMap<TopicPartition, DirIndex>,
}

/// A function that writes one kind of checkpoint file.
type CheckpointWriter = fn(&mut LogDir, &[(TopicPartition, Offset)]) -> Result<(), LogFault>;

impl LogDirs {
    /// Opens one log directory on each disk.
    pub fn open(disks: Vec<SimDisk>, entropy: u64, owner: &DirOwner) -> Result<Self, LogDirError> {
        let count = disks.len();
        let host = LogHost {
            disk: Arc::new(Mounts(disks)),
            entropy: Arc::new(SeededEntropy::new(entropy)),
        };
        let (mut all, mut locations) = (Vec::new(), BTreeMap::new());
        for index in 0..count {
            let log_dir = LogDir::open(&host, Path::new(&format!("/{index}/data")), owner)?;
            for existing in log_dir.partitions()? {
                let Some(other) = locations.insert(existing.partition.clone(), index) else {
                    continue;
                };
                // The destination of a move failed after its rename. The broker's error tells the operator to keep the longer log.
                let other_dir: &Dir = &all[other];
                let other_path = other_dir.log_dir.partition_path(&existing.partition);
                if LogSummary::read(&host, &other_path).log_end
                    < LogSummary::read(&host, &existing.path).log_end
                {
                    remove_durably(&host, &other_path)?;
                } else {
                    remove_durably(&host, &existing.path)?;
                    locations.insert(existing.partition, other);
                }
            }
            all.push(Dir {
                log_dir,
                failed: false,
            });
        }
        // Change nothing until every directory is known to be usable.
        for (index, dir) in all.iter_mut().enumerate() {
            dir.log_dir.clear_clean_shutdown()?;
            for copy in dir.log_dir.future_logs()? {
                // A complete copy becomes the log if a crash interrupted the switch to it.
                if locations.contains_key(&copy.partition) || dir.log_dir.topic_id_of(&copy).is_none() {
                    dir.log_dir.remove(&copy.path)?;
                } else {
                    dir.log_dir.promote_future_dir(&copy)?;
                    locations.insert(copy.partition, index);
                }
            }
            for path in dir.log_dir.pending_deletions()? {
                dir.log_dir.remove(&path)?;
            }
        }
        Ok(Self { host, all, locations })
    }

    /// Returns the file system that holds all directories.
    pub fn host(&self) -> &LogHost {
        &self.host
    }

    /// Returns the IDs of all directories.
    pub fn ids(&self) -> Vec<DirectoryId> {
        (0..self.all.len()).map(|index| self.id(index)).collect()
    }

    /// Returns the ID of a directory.
    pub fn id(&self, index: DirIndex) -> DirectoryId {
        self.all[index].log_dir.id()
    }

    /// Returns a directory.
    pub fn log_dir(&self, index: DirIndex) -> &LogDir {
        &self.all[index].log_dir
    }

    /// Marks a directory as failed. Returns true if it was online.
    pub fn fail(&mut self, index: DirIndex) -> bool {
        !std::mem::replace(&mut self.all[index].failed, true)
    }

    /// Returns true if any directory has failed.
    pub fn any_failed(&self) -> bool {
        self.all.iter().any(|dir| dir.failed)
    }

    /// Returns true if every directory has failed.
    pub fn all_failed(&self) -> bool {
        self.all.iter().all(|dir| dir.failed)
    }

    /// Returns the online directories.
    pub fn online(&self) -> Vec<DirIndex> {
        (0..self.all.len())
            .filter(|index| !self.all[*index].failed)
            .collect()
    }

    /// Returns the clean shutdown marker if all directories have the same one.
    pub fn clean_shutdown(&self) -> Option<&CleanShutdown> {
        let first = self.all.first()?.log_dir.clean_shutdown()?;
        let has_marker = |dir: &Dir| dir.log_dir.clean_shutdown() == Some(first);
        self.all.iter().all(has_marker).then_some(first)
    }

    /// Returns true if the directory had a clean shutdown marker.
    pub fn was_clean(&self, index: DirIndex) -> bool {
        self.all[index].log_dir.clean_shutdown().is_some()
    }

    /// Returns the partitions stored in a directory.
    pub fn partitions_in(&self, index: DirIndex) -> impl Iterator<Item = &TopicPartition> {
        let in_dir = self
            .locations
            .iter()
            .filter(move |(_, existing)| **existing == index);
        in_dir.map(|(name, _)| name)
    }

    /// Writes the clean shutdown marker to a directory.
    pub fn mark_clean(&mut self, index: DirIndex, mark: &CleanShutdown) -> Result<(), LogFault> {
        self.all[index].log_dir.write_clean_shutdown(mark)
    }

    /// Returns the partitions stored on all disks.
    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.locations.keys().cloned().collect()
    }

    /// Returns the directory that holds a log.
    pub fn dir_of(&self, name: &TopicPartition) -> Option<DirIndex> {
        self.locations.get(name).copied()
    }

    /// Chooses the directory for a new log: the assigned one, or else the one with the fewest logs.
    pub fn choose(&self, assigned: DirectoryId) -> DirIndex {
        let load = |index: &DirIndex| {
            self.locations
                .values()
                .filter(|existing| *existing == index)
                .count()
        };
        let known = (0..self.all.len()).find(|index| self.id(*index) == assigned);
        known
            .or_else(|| self.online().into_iter().min_by_key(load))
            .unwrap_or(0)
    }

    fn usable(&mut self, index: DirIndex) -> Result<&mut Dir, LogFault> {
        let dir = &mut self.all[index];
        match dir.failed {
            true => Err(LogFault::Io {
                operation: "use",
                path: dir.log_dir.path().to_owned(),
                source: std::io::Error::other("the log directory is offline"),
            }),
            false => Ok(dir),
        }
    }

    /// Opens an existing log.
    pub fn open_log(
        &mut self,
        name: &TopicPartition,
        index: DirIndex,
        config: LogConfig,
        now: WallMs,
    ) -> Result<(Log, OpenReport), LogFault> {
        let dir = self.usable(index)?;
        let (path, options) = (
            dir.log_dir.partition_path(name),
            dir.log_dir.take_open_options(name),
        );
        Log::open(&self.host, &path, config, options, now)
    }

    /// Creates an empty log.
    pub fn create_log(
        &mut self,
        name: &TopicPartition,
        index: DirIndex,
        config: LogConfig,
        topic: TopicId,
        now: WallMs,
    ) -> Result<Log, LogFault> {
        let dir = self.usable(index)?;
        dir.log_dir.remove_from_checkpoints(name)?;
        let path = dir.log_dir.partition_path(name);
        let log = Log::create(&self.host, &path, config, topic, now)?;
        self.locations.insert(name.clone(), index);
        Ok(log)
    }

    /// Renames a partition's directory to free its name, and returns the new location.
    pub fn rename_log(
        &mut self,
        name: &TopicPartition,
        rename: fn(&mut LogDir, &TopicPartition) -> Result<PathBuf, LogFault>,
    ) -> Result<Option<(DirIndex, PathBuf)>, LogFault> {
        let Some(index) = self.dir_of(name) else {
            return Ok(None);
        };
        let path = rename(&mut self.all[index].log_dir, name)?;
        self.locations.remove(name);
        Ok(Some((index, path)))
    }

    /// Makes a complete copy in directory `to` the partition's log.
    pub fn switch_to_future(&mut self, to: DirIndex, copy: &PartitionDir) -> Result<(), LogFault> {
        let from = self.locations[&copy.partition];
        let [source, target] = self
            .all
            .get_disjoint_mut([from, to])
            .expect("the directories differ");
        let old_path = source.log_dir.move_partition(&mut target.log_dir, copy)?;
        self.locations.insert(copy.partition.clone(), to);
        // The next start removes a directory that stays.
        drop(source.log_dir.remove(&old_path));
        Ok(())
    }

    /// Deletes the files of a partition.
    pub fn delete(&mut self, name: &TopicPartition) -> Result<(), LogFault> {
        match self.rename_log(name, LogDir::delete_partition)? {
            Some((index, path)) => self.all[index].log_dir.remove(&path),
            None => Ok(()),
        }
    }

    /// Removes a partition from a directory's checkpoints.
    pub fn forget(&mut self, name: &TopicPartition, index: DirIndex) -> Result<(), LogFault> {
        self.all[index].log_dir.remove_from_checkpoints(name)
    }

    /// Lowers a partition's checkpointed recovery point.
    pub fn lower_recovery_point(
        &mut self,
        name: &TopicPartition,
        index: DirIndex,
        to: Offset,
    ) -> Result<(), LogFault> {
        self.all[index].log_dir.lower_recovery_point(name, to)
    }

    /// Writes one checkpoint file of a directory.
    pub fn write_checkpoint(
        &mut self,
        index: DirIndex,
        writer: CheckpointWriter,
        offsets: &[(TopicPartition, Offset)],
    ) -> Result<(), LogFault> {
        writer(&mut self.all[index].log_dir, offsets)
    }
}

fn remove_durably(host: &LogHost, path: &Path) -> Result<(), LogFault> {
    let parent = path.parent().expect("a log lies in a log directory");
    let removed = host
        .disk
        .remove_dir_all(path)
        .and_then(|()| host.disk.sync_dir(parent));
    removed.map_err(|source| LogFault::Io {
        operation: "remove",
        path: path.to_owned(),
        source,
    })
}
