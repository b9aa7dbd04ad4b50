//! A log directory: its lock, its identity, its checkpoints, and the partitions in it.
//!
//! This module must not open logs itself, or decide what happens to a partition.

mod checksums;
mod committed_epochs;
mod empty_logs;
mod identity;
mod journal_replay;
mod stored_logs;
mod untrusted_logs;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use host::{EntryKind, LockGuard};

use self::identity::{create_identity, verify_owner};
use crate::checkpoint::{self, CleanShutdown, CommittedEpoch};
use crate::errors::LogFault;
use crate::files::{LogHost, check_link_target, read_if_exists};
use crate::journal::Replay;
use crate::log::create_log_files;
use crate::recovery::OpenOptions;
use crate::types::TopicPartition;
use ids::{DirectoryId, Offset, TopicId};

pub use self::identity::{DirIdentity, DirOwner, LogDirError};
pub use self::stored_logs::StoredEnd;

/// The checksums that each checkpoint may have, by its name.
type Checksums = BTreeMap<String, Vec<u32>>;

/// A partition's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDir {
    pub partition: TopicPartition,
    pub path: PathBuf,
}

/// An open and locked log directory.
#[derive(Debug)]
pub struct LogDir {
    host: LogHost,
    path: PathBuf,
    id: DirectoryId,
    clean_shutdown: Option<CleanShutdown>,
    /// The logs that the clean shutdown marker still covers: those that this process has not opened or replaced.
    cleanly_closed: BTreeSet<TopicPartition>,
    /// The partitions that were deleted since the last periodic checkpoint, and may still have entries.
    deleted: BTreeSet<TopicPartition>,
    /// The logs without a directory, and whether they have changed since their checkpoint.
    empty_logs: BTreeMap<TopicPartition, TopicId>,
    empty_logs_changed: bool,
    replay: Replay,
    /// The checkpoints that were damaged on opening.
    damaged_checkpoints: Vec<PathBuf>,
    checksums: Checksums,
    /// The checkpoints that have no stored checksum.
    unverified: BTreeSet<&'static str>,
    /// True if the log start offsets were found as they were written.
    has_exact_log_starts: bool,
    untrusted_logs: BTreeMap<TopicPartition, String>,
    /// These four maps mirror the checkpoints on disk. A recovery point that is not yet written may be higher here, but
    /// never lower.
    recovery_points: BTreeMap<TopicPartition, Offset>,
    log_starts: BTreeMap<TopicPartition, Offset>,
    high_watermarks: BTreeMap<TopicPartition, Offset>,
    cleaner_offsets: BTreeMap<TopicPartition, Offset>,
    committed_epochs: BTreeMap<TopicPartition, CommittedEpoch>,
    _lock: LockGuard,
}

const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";
const COMMITTED_EPOCHS: &str = "committed-epoch-checkpoint";
const EMPTY_LOGS: &str = "empty-log-checkpoint";
const UNTRUSTED_LOGS: &str = "untrusted-log-checkpoint";
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
const LOCK: &str = ".lock";
const DELETE_SUFFIX: &str = "-delete";
const STRAY_SUFFIX: &str = "-stray";
const FUTURE_SUFFIX: &str = "-future";
/// The topic in which Apache Kafka keeps the metadata of a cluster.
const CLUSTER_METADATA: &str = "__cluster_metadata";
/// The maximum length of a directory name, including its suffix, that file systems allow.
const MAX_NAME_BYTES: usize = 255;
/// The number of hex digits that make a suffixed name unique.
const ID_DIGITS: usize = 32;

impl LogDir {
    /// Returns true if this is the name of a deleted log's directory, which waits for its removal.
    pub fn is_deleted_name(name: &str) -> bool {
        name.ends_with(DELETE_SUFFIX)
    }

    /// Reads the identity of a directory without opening it. Returns `None` if it has none yet.
    ///
    /// # Errors
    /// `InvalidMetaProperties`, or an I/O error.
    pub fn read_meta_properties(host: &LogHost, path: &Path) -> Result<Option<DirIdentity>, LogDirError> {
        identity::read(host, path)
    }

    /// Creates the directory if needed, and locks it.
    ///
    /// # Errors
    /// `InUse`, or an I/O error.
    pub fn lock(host: &LogHost, path: &Path) -> Result<LockGuard, LogDirError> {
        let disk = &*host.disk;
        disk.create_dir_all(path).map_err(LogFault::io("create", path))?;
        let lock = path.join(LOCK);
        match disk.lock(&lock) {
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => Err(LogDirError::InUse {
                path: path.to_owned(),
            }),
            result => Ok(result.map_err(LogFault::io("lock", &lock))?),
        }
    }

    /// Calls [`LogDir::lock`] and [`LogDir::open_locked`].
    ///
    /// # Errors
    /// Any [`LogDirError`].
    pub fn open(host: &LogHost, path: &Path, owner: &DirOwner) -> Result<LogDir, LogDirError> {
        LogDir::open_locked(host, path, LogDir::lock(host, path)?, owner)
    }

    /// Verifies or writes the directory's identity, and loads its checkpoints. Call [`LogDir::clear_clean_shutdown`]
    /// before opening logs in it.
    ///
    /// # Errors
    /// Any [`LogDirError`] except `InUse`.
    pub fn open_locked(
        host: &LogHost,
        path: &Path,
        guard: LockGuard,
        owner: &DirOwner,
    ) -> Result<LogDir, LogDirError> {
        let current = match LogDir::read_meta_properties(host, path)? {
            Some(meta) => verify_owner(path, meta, owner)?.directory_id,
            None => None,
        };
        let id = match current {
            Some(id) => id,
            None => create_identity(host, path, owner)?,
        };
        let marker = path.join(CLEAN_SHUTDOWN);
        let clean_shutdown = read_if_exists(host, &marker)?
            .map(|bytes| checkpoint::parse_clean_shutdown(&String::from_utf8_lossy(&bytes)));
        let mut dir = LogDir {
            host: host.clone(),
            path: path.to_owned(),
            id,
            clean_shutdown,
            cleanly_closed: BTreeSet::new(),
            deleted: BTreeSet::new(),
            empty_logs: BTreeMap::new(),
            empty_logs_changed: false,
            replay: Replay::default(),
            damaged_checkpoints: Vec::new(),
            checksums: Checksums::new(),
            unverified: BTreeSet::new(),
            has_exact_log_starts: false,
            untrusted_logs: BTreeMap::new(),
            recovery_points: BTreeMap::new(),
            log_starts: BTreeMap::new(),
            high_watermarks: BTreeMap::new(),
            cleaner_offsets: BTreeMap::new(),
            committed_epochs: BTreeMap::new(),
            _lock: guard,
        };
        dir.load_checkpoints()?;
        if dir.clean_shutdown.is_some() {
            dir.cleanly_closed = dir.partitions()?.into_iter().map(|log| log.partition).collect();
        }
        Ok(dir)
    }

    /// Returns the checkpoints that count as empty because they are damaged.
    pub fn damaged_checkpoints(&self) -> &[PathBuf] {
        &self.damaged_checkpoints
    }

    /// Removes the clean shutdown marker (L-16). This is separate from [`LogDir::open`], so that the marker survives a
    /// startup that fails on another directory.
    ///
    /// # Errors
    /// I/O errors.
    pub fn clear_clean_shutdown(&mut self) -> Result<(), LogFault> {
        if self.clean_shutdown.is_some() {
            let marker = self.path.join(CLEAN_SHUTDOWN);
            self.host
                .disk
                .remove_file(&marker)
                .map_err(LogFault::io("remove", &marker))?;
        }
        // Even without a marker: a killed process may have removed it, or lowered a recovery point, without a sync.
        self.sync()
    }

    /// Returns the directory's ID.
    pub fn id(&self) -> DirectoryId {
        self.id
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the marker found on opening. `None` means that the logs must be recovered.
    pub fn clean_shutdown(&self) -> Option<&CleanShutdown> {
        self.clean_shutdown.as_ref()
    }

    /// Lists the partitions, except those being deleted or moved, strays, and Apache Kafka's cluster metadata.
    ///
    /// # Errors
    /// I/O errors.
    pub fn partitions(&self) -> Result<Vec<PartitionDir>, LogFault> {
        self.partition_dirs(|name| {
            TopicPartition::parse(name).filter(|found| found.topic != CLUSTER_METADATA)
        })
    }

    /// Lists the future logs: copies of partitions that were being moved here from another log directory.
    ///
    /// # Errors
    /// I/O errors.
    pub fn future_logs(&self) -> Result<Vec<PartitionDir>, LogFault> {
        self.partition_dirs(|name| TopicPartition::parse(strip_unique_suffix(name, FUTURE_SUFFIX)?))
    }

    /// Lists the partitions whose directory has a suffix, because it is being deleted or moved, or is a stray.
    ///
    /// # Errors
    /// I/O errors.
    pub fn renamed_logs(&self) -> Result<Vec<PartitionDir>, LogFault> {
        self.partition_dirs(|name| {
            let mut suffixes = [DELETE_SUFFIX, STRAY_SUFFIX, FUTURE_SUFFIX].into_iter();
            TopicPartition::parse(suffixes.find_map(|suffix| strip_unique_suffix(name, suffix))?)
        })
    }

    /// Checks that a partition without a log has none on a disk that is not mounted.
    ///
    /// # Errors
    /// Its directory is a symbolic link to nothing.
    pub fn check_link_target(&self, partition: &TopicPartition) -> Result<(), LogFault> {
        check_link_target(&*self.host.disk, &self.partition_path(partition))
    }

    /// Returns true if the directory name of a future log for this partition fits without being shortened.
    pub fn fits_future_suffix(partition: &TopicPartition) -> bool {
        partition.to_string().len() + 1 + ID_DIGITS + FUTURE_SUFFIX.len() <= MAX_NAME_BYTES
    }

    /// Durably creates the empty directory of a future log.
    ///
    /// # Errors
    /// I/O errors.
    pub fn create_future_dir(&self, partition: &TopicPartition) -> Result<PartitionDir, LogFault> {
        let disk = &*self.host.disk;
        let path = self.unique_path(partition, FUTURE_SUFFIX);
        disk.create_dir_all(&path)
            .map_err(LogFault::io("create", &path))?;
        disk.sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))?;
        let partition = partition.clone();
        Ok(PartitionDir { partition, path })
    }

    /// Renames a future log to the partition's name, which makes it the current log.
    ///
    /// # Errors
    /// I/O errors.
    pub fn promote_future_dir(&mut self, future: &PartitionDir) -> Result<(), LogFault> {
        self.deleted.remove(&future.partition);
        let disk = &*self.host.disk;
        disk.rename(&future.path, &self.partition_path(&future.partition))
            .map_err(LogFault::io("rename", &future.path))?;
        disk.sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))
    }

    /// Moves a log to `to`, which has a complete copy. Returns the old path, to pass to [`LogDir::remove`].
    ///
    /// The source is renamed first: startup rejects a log that exists in two directories, but promotes the future log
    /// of one that exists in none.
    ///
    /// # Errors
    /// I/O errors of either disk. The source then gets its name back, if the disks allow it.
    pub fn move_partition(&mut self, to: &mut LogDir, future: &PartitionDir) -> Result<PathBuf, LogFault> {
        let disk = self.host.disk.clone();
        let partition = &future.partition;
        // Checkpoint entries from an earlier stay in that directory do not apply to this log.
        to.remove_from_checkpoints(partition)?;
        let source_path = self.partition_path(partition);
        let deleted_path = self.unique_path(partition, DELETE_SUFFIX);
        disk.rename(&source_path, &deleted_path)
            .map_err(LogFault::io("rename", &source_path))?;
        let synced = disk
            .sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path));
        if let Err(fault) = synced.and_then(|()| to.promote_future_dir(future)) {
            drop(disk.rename(&to.partition_path(partition), &future.path));
            // Any error here fails the directory, which cannot be used while a log lacks its name.
            disk.rename(&deleted_path, &source_path)
                .map_err(|source| LogFault::Io {
                    operation: "rename",
                    path: deleted_path.clone(),
                    source,
                })?;
            drop(disk.sync_dir(&self.path));
            return Err(fault);
        }
        Ok(deleted_path)
    }

    fn partition_dirs(
        &self,
        partition: impl Fn(&str) -> Option<TopicPartition>,
    ) -> Result<Vec<PartitionDir>, LogFault> {
        let dirs = self.directories()?;
        Ok(dirs
            .iter()
            .filter_map(|name| {
                Some(PartitionDir {
                    partition: partition(name)?,
                    path: self.path.join(name),
                })
            })
            .collect())
    }

    /// Returns the path at which a partition's log is, or would be, stored.
    pub fn partition_path(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition.to_string())
    }

    /// Returns the options for opening a partition's log, from the checkpoints and the clean shutdown marker. The marker
    /// applies only once, because the log may have unsynced data when this process opens it again.
    pub fn take_open_options(&mut self, partition: &TopicPartition) -> OpenOptions {
        let options = self.open_options(partition);
        self.cleanly_closed.remove(partition);
        options
    }

    fn open_options(&self, partition: &TopicPartition) -> OpenOptions {
        let offset_in =
            |offsets: &BTreeMap<TopicPartition, Offset>| offsets.get(partition).copied().unwrap_or_default();
        let is_closed = self.cleanly_closed.contains(partition);
        OpenOptions {
            recover_from: (!is_closed).then(|| offset_in(&self.recovery_points)),
            log_start: offset_in(&self.log_starts),
            high_watermark: offset_in(&self.high_watermarks),
            first_dirty_offset: offset_in(&self.cleaner_offsets),
            is_log_start_exact: is_closed
                && self.has_exact_log_starts
                && self.log_starts.contains_key(partition),
            closed_end: if is_closed {
                self.recovery_point(partition)
            } else {
                None
            },
            leader_epoch: None,
        }
    }

    /// Returns the checkpointed recovery point.
    pub fn recovery_point(&self, partition: &TopicPartition) -> Option<Offset> {
        self.recovery_points.get(partition).copied()
    }

    /// Returns the checkpointed log start offset.
    pub fn log_start(&self, partition: &TopicPartition) -> Option<Offset> {
        self.log_starts.get(partition).copied()
    }

    /// Returns the checkpointed high watermark.
    pub fn high_watermark(&self, partition: &TopicPartition) -> Option<Offset> {
        self.high_watermarks.get(partition).copied()
    }

    /// Returns all checkpointed high watermarks.
    pub fn high_watermarks(&self) -> &BTreeMap<TopicPartition, Offset> {
        &self.high_watermarks
    }

    /// Returns the checkpointed first dirty offset.
    pub fn first_dirty_offset(&self, partition: &TopicPartition) -> Option<Offset> {
        self.cleaner_offsets.get(partition).copied()
    }

    /// Lowers one recovery point and writes the checkpoint immediately. Required before a truncation (see
    /// [`crate::Log::truncate_to`]). Does nothing unless the checkpoint has a higher one.
    ///
    /// # Errors
    /// I/O errors.
    pub fn lower_recovery_point(&mut self, partition: &TopicPartition, to: Offset) -> Result<(), LogFault> {
        // Records written after the truncation are not compacted yet.
        if self
            .first_dirty_offset(partition)
            .is_some_and(|cleaned| to < cleaned)
        {
            self.forget_cleaner_offset(partition)?;
        }
        let current = self.recovery_points.get(partition).copied();
        let Some(current) = current.filter(|current| to < *current) else {
            return Ok(());
        };
        self.recovery_points.insert(partition.clone(), to);
        let written = self.checkpoint_recovery_points();
        if written.is_err() {
            // Restore the old value so that the next call retries the write.
            self.recovery_points.insert(partition.clone(), current);
        }
        written
    }

    /// Makes the next start treat the whole log as not compacted.
    ///
    /// # Errors
    /// I/O errors.
    pub fn forget_cleaner_offset(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        self.remove_from_checkpoint(CLEANER_OFFSETS, |dir| &mut dir.cleaner_offsets, partition)
    }

    /// Raises a recovery point in memory only. A lower value is ignored: lowering must be written to disk (see
    /// [`LogDir::lower_recovery_point`]), and would otherwise appear to be done.
    pub fn update_recovery_point(&mut self, partition: &TopicPartition, point: Offset) {
        let current = self.recovery_points.entry(partition.clone()).or_insert(point);
        *current = point.max(*current);
    }

    /// Writes the current recovery points to their checkpoint.
    ///
    /// # Errors
    /// I/O errors.
    pub fn checkpoint_recovery_points(&mut self) -> Result<(), LogFault> {
        self.write_checkpoint(
            RECOVERY_POINTS,
            &checkpoint::format_offsets(&self.recovery_points),
        )
    }

    /// Removes a partition from all checkpoints immediately, if it is in them. Required before a log is created under a
    /// reused name, and when a log restarts at a lower offset. Otherwise the old offsets would be used to truncate or
    /// trust the new log.
    ///
    /// # Errors
    /// I/O errors.
    pub fn remove_from_checkpoints(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        self.remove_file_offsets(partition)?;
        self.remove_committed_epoch(partition)?;
        self.remove_from_checkpoint(LOG_STARTS, |dir| &mut dir.log_starts, partition)?;
        self.remove_from_checkpoint(HIGH_WATERMARKS, |dir| &mut dir.high_watermarks, partition)
    }

    /// Like [`LogDir::remove_from_checkpoints`], for a log that replaces a lost one of the same topic. The high watermark
    /// stays, as the evidence of what the new log lacks.
    ///
    /// # Errors
    /// I/O errors.
    pub fn remove_offsets_of_lost_log(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        self.remove_file_offsets(partition)?;
        self.remove_from_checkpoint(LOG_STARTS, |dir| &mut dir.log_starts, partition)
    }

    fn remove_file_offsets(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        self.deleted.remove(partition);
        self.cleanly_closed.remove(partition);
        self.remove_from_checkpoint(CLEANER_OFFSETS, |dir| &mut dir.cleaner_offsets, partition)?;
        self.remove_from_checkpoint(RECOVERY_POINTS, |dir| &mut dir.recovery_points, partition)
    }

    /// Removes one entry. If the write fails, the entry is kept so that the next call retries.
    fn remove_from_checkpoint(
        &mut self,
        name: &str,
        offsets: fn(&mut Self) -> &mut BTreeMap<TopicPartition, Offset>,
        partition: &TopicPartition,
    ) -> Result<(), LogFault> {
        if !offsets(self).contains_key(partition) {
            return Ok(());
        }
        let mut rest = offsets(self).clone();
        // A recreated topic would otherwise rewrite the file once for each of its partitions.
        rest.retain(|other, _| other != partition && !self.deleted.contains(other));
        self.write_offsets(name, &rest)?;
        *offsets(self) = rest;
        Ok(())
    }

    /// Replaces the recovery point checkpoint.
    ///
    /// # Errors
    /// I/O errors. The checkpoint is then unchanged.
    pub fn write_recovery_points(&mut self, points: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        self.deleted
            .retain(|partition| self.high_watermarks.contains_key(partition));
        self.replace_checkpoint(RECOVERY_POINTS, |dir| &mut dir.recovery_points, points)
    }

    /// Replaces the log start offset checkpoint.
    ///
    /// # Errors
    /// I/O errors. The checkpoint is then unchanged.
    pub fn write_log_starts(&mut self, starts: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        self.replace_checkpoint(LOG_STARTS, |dir| &mut dir.log_starts, starts)
    }

    /// Replaces the high watermark checkpoint.
    ///
    /// # Errors
    /// I/O errors. The checkpoint is then unchanged.
    pub fn write_high_watermarks(&mut self, offsets: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        self.replace_checkpoint(HIGH_WATERMARKS, |dir| &mut dir.high_watermarks, offsets)
    }

    /// Writes the high watermark checkpoint with these entries changed.
    ///
    /// # Errors
    /// I/O errors. The next write then includes the changes.
    pub fn update_high_watermarks(&mut self, changed: Vec<(TopicPartition, Offset)>) -> Result<(), LogFault> {
        self.high_watermarks.extend(changed);
        if self.deleted.is_empty() {
            return self.write_checkpoint(
                HIGH_WATERMARKS,
                &checkpoint::format_offsets(&self.high_watermarks),
            );
        }
        // After a crash, the entry of a deleted log would pass for that of a lost one.
        let mut current = self.high_watermarks.clone();
        current.retain(|partition, _| !self.deleted.contains(partition));
        self.write_offsets(HIGH_WATERMARKS, &current)?;
        self.high_watermarks = current;
        Ok(())
    }

    /// Replaces the cleaner checkpoint, omitting logs that were never compacted.
    ///
    /// # Errors
    /// I/O errors. The checkpoint is then unchanged.
    pub fn write_cleaner_offsets(&mut self, offsets: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        let cleaned = offsets.iter().filter(|(_, offset)| *offset > Offset::ZERO);
        let cleaned: Vec<_> = cleaned.cloned().collect();
        if cleaned.is_empty() && self.cleaner_offsets.is_empty() {
            Ok(())
        } else {
            self.replace_checkpoint(CLEANER_OFFSETS, |dir| &mut dir.cleaner_offsets, &cleaned)
        }
    }

    /// Updates memory only after a successful write. Otherwise a recovery point that must be lowered would appear to be
    /// lowered already.
    fn replace_checkpoint(
        &mut self,
        name: &str,
        offsets: fn(&mut Self) -> &mut BTreeMap<TopicPartition, Offset>,
        entries: &[(TopicPartition, Offset)],
    ) -> Result<(), LogFault> {
        let entries: BTreeMap<TopicPartition, Offset> = entries.iter().cloned().collect();
        self.write_offsets(name, &entries)?;
        *offsets(self) = entries;
        Ok(())
    }

    fn write_offsets(
        &mut self,
        name: &str,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), LogFault> {
        self.write_checkpoint(name, &checkpoint::format_offsets(offsets))
    }

    /// Writes the clean shutdown marker (L-24). Call it last, after all logs are closed and synced and the checkpoints
    /// are written.
    ///
    /// # Errors
    /// I/O errors.
    pub fn write_clean_shutdown(&mut self, marker: &CleanShutdown) -> Result<(), LogFault> {
        let path = self.path.join(CLEAN_SHUTDOWN);
        let text = checkpoint::format_clean_shutdown(marker);
        self.write_checksums(CLEAN_SHUTDOWN, vec![crc32c::crc32c(text.as_bytes())])?;
        host::replace_file(&*self.host.disk, &path, text.as_bytes()).map_err(LogFault::io("write", &path))
    }

    /// Deletes a partition by renaming its directory, which frees the name immediately. The caller removes the returned
    /// path with [`LogDir::remove`] once no reader needs it. The partition's checkpoint entries are removed by the next
    /// checkpoint write, or by [`LogDir::remove_from_checkpoints`].
    ///
    /// # Errors
    /// I/O errors.
    pub fn delete_partition(&mut self, partition: &TopicPartition) -> Result<PathBuf, LogFault> {
        let path = self.delete_partition_unsynced(partition)?;
        self.sync().map(|()| path)
    }

    /// Like [`LogDir::delete_partition`], for one of many. Call [`LogDir::sync`] before the returned path is removed.
    ///
    /// # Errors
    /// I/O errors.
    pub fn delete_partition_unsynced(&mut self, partition: &TopicPartition) -> Result<PathBuf, LogFault> {
        // A failed attempt to create the directory of an empty log may have left one.
        let directory = self.partition_path(partition);
        let has_no_directory = self.empty_logs().contains_key(partition)
            && !self
                .host
                .disk
                .exists(&directory)
                .map_err(LogFault::io("look for", &directory))?;
        let path = if has_no_directory {
            self.unique_path(partition, DELETE_SUFFIX)
        } else {
            self.rename_partition(partition, DELETE_SUFFIX)?
        };
        self.remove_empty_log(partition);
        self.deleted.insert(partition.clone());
        Ok(path)
    }

    /// Makes the names of the partition directories durable.
    ///
    /// # Errors
    /// I/O errors.
    pub fn sync(&self) -> Result<(), LogFault> {
        self.host
            .disk
            .sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))
    }

    /// Renames a partition that is not assigned to this broker. The log is kept but not served (L-22).
    ///
    /// # Errors
    /// I/O errors.
    pub fn rename_to_stray(&mut self, partition: &TopicPartition) -> Result<PathBuf, LogFault> {
        // The strays of a topic show its partition count, which an operator needs to adopt it.
        if let Some(topic) = self.empty_logs().get(partition) {
            create_log_files(&self.host, &self.partition_path(partition), *topic)?;
            self.remove_empty_log(partition);
        }
        let path = self.rename_partition(partition, STRAY_SUFFIX)?;
        self.sync().map(|()| path)
    }

    fn unique_path(&self, partition: &TopicPartition, suffix: &str) -> PathBuf {
        let unique = format!(
            ".{:016x}{:016x}{suffix}",
            self.host.entropy.next_u64(),
            self.host.entropy.next_u64()
        );
        let mut name = partition.to_string();
        name.truncate(MAX_NAME_BYTES - unique.len());
        self.path.join(name + &unique)
    }

    fn rename_partition(&mut self, partition: &TopicPartition, suffix: &str) -> Result<PathBuf, LogFault> {
        let from = self.partition_path(partition);
        let to = self.unique_path(partition, suffix);
        self.host
            .disk
            .rename(&from, &to)
            .map_err(LogFault::io("rename", &from))?;
        Ok(to)
    }

    /// Removes a directory that [`LogDir::delete_partition`] renamed.
    ///
    /// # Errors
    /// I/O errors.
    pub fn remove(&self, path: &Path) -> Result<(), LogFault> {
        match self.host.disk.remove_dir_all(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done.map_err(LogFault::io("remove", path)),
        }
    }

    /// Lists the directories whose deletion an earlier process did not finish.
    ///
    /// # Errors
    /// I/O errors.
    pub fn pending_deletions(&self) -> Result<Vec<PathBuf>, LogFault> {
        let dirs = self.directories()?;
        Ok(dirs
            .iter()
            .filter(|name| strip_unique_suffix(name, DELETE_SUFFIX).is_some())
            .map(|name| self.path.join(name))
            .collect())
    }

    fn directories(&self) -> Result<Vec<String>, LogFault> {
        let entries = self
            .host
            .disk
            .list(&self.path)
            .map_err(LogFault::io("list", &self.path))?;
        Ok(entries
            .into_iter()
            .filter(|e| e.kind == EntryKind::Directory)
            .map(|e| e.name)
            .collect())
    }
}

/// Returns the prefix of `<topic>-<partition>.<id><suffix>`, the name format that both Millrace and Kafka use. A long
/// name may have been shortened, in which case the ID must be well-formed. Unrelated directories do not match.
fn strip_unique_suffix<'a>(name: &'a str, suffix: &str) -> Option<&'a str> {
    let (partition, unique) = name.strip_suffix(suffix)?.rsplit_once('.')?;
    let is_id = unique.len() == ID_DIGITS && unique.bytes().all(|b| b.is_ascii_hexdigit());
    let is_ours = is_id || (!unique.is_empty() && TopicPartition::parse(partition).is_some());
    is_ours.then_some(partition)
}
