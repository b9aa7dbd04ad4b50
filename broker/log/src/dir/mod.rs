//! A log directory: its lock, its identity, its checkpoints, and the partitions in it.
//!
//! Must not: open logs by itself, or decide what becomes of a partition.

mod identity;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use host::{EntryKind, LockGuard};

use self::identity::{create_identity, verify_owner};
use crate::checkpoint::{self, CleanShutdown};
use crate::errors::LogFault;
use crate::files::{LogHost, read_if_exists, read_text};
use crate::recovery::OpenOptions;
use crate::types::TopicPartition;
use ids::{DirectoryId, Offset};

pub use self::identity::{DirIdentity, DirOwner, LogDirError};

/// A partition's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDir {
    /// Whose log it is.
    pub partition: TopicPartition,
    /// Where it is.
    pub path: PathBuf,
}

/// An open and locked log directory.
#[derive(Debug)]
pub struct LogDir {
    host: LogHost,
    path: PathBuf,
    id: DirectoryId,
    clean_shutdown: Option<CleanShutdown>,
    /// As the checkpoints on the disk say, these four; a recovery point that was only noted is higher here than there, and
    /// never lower.
    recovery_points: BTreeMap<TopicPartition, Offset>,
    log_starts: BTreeMap<TopicPartition, Offset>,
    high_watermarks: BTreeMap<TopicPartition, Offset>,
    cleaner_offsets: BTreeMap<TopicPartition, Offset>,
    _lock: LockGuard,
}

const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
const LOCK: &str = ".lock";
const DELETE_SUFFIX: &str = "-delete";
const STRAY_SUFFIX: &str = "-stray";
const FUTURE_SUFFIX: &str = "-future";
/// The topic in which Apache Kafka keeps the metadata of a cluster.
const CLUSTER_METADATA: &str = "__cluster_metadata";
/// A directory name with its suffix stays under what file systems allow.
const MAX_NAME_BYTES: usize = 255;
/// What makes such a name unique.
const ID_DIGITS: usize = 32;

impl LogDir {
    /// The identity of a directory without opening it; `None` if it has none yet.
    ///
    /// # Errors
    /// `UnreadableIdentity`, faults of the disk.
    pub fn read_meta_properties(host: &LogHost, path: &Path) -> Result<Option<DirIdentity>, LogDirError> {
        identity::read(host, path)
    }

    /// Creates the directory if needed, and locks it.
    ///
    /// # Errors
    /// `InUse`, faults of the disk.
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

    /// [`LogDir::lock`] and [`LogDir::open_locked`].
    ///
    /// # Errors
    /// All of [`LogDirError`].
    pub fn open(host: &LogHost, path: &Path, owner: &DirOwner) -> Result<LogDir, LogDirError> {
        LogDir::open_locked(host, path, LogDir::lock(host, path)?, owner)
    }

    /// Checks or writes its identity, and loads its checkpoints. Logs in it may be opened after [`LogDir::clear_clean_shutdown`].
    ///
    /// # Errors
    /// All of [`LogDirError`] but `InUse`.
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
        Ok(LogDir {
            host: host.clone(),
            path: path.to_owned(),
            id,
            clean_shutdown,
            recovery_points: read_offsets(host, &path.join(RECOVERY_POINTS))?,
            log_starts: read_offsets(host, &path.join(LOG_STARTS))?,
            high_watermarks: read_offsets(host, &path.join(HIGH_WATERMARKS))?,
            cleaner_offsets: read_offsets(host, &path.join(CLEANER_OFFSETS))?,
            _lock: guard,
        })
    }

    /// Takes the clean-shutdown marker away (L-16). Apart from [`LogDir::open`], since a start that goes no further, because
    /// another directory cannot be used, must not cost all logs their mark.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn clear_clean_shutdown(&mut self) -> Result<(), LogFault> {
        if self.clean_shutdown.is_none() {
            return Ok(());
        }
        let marker = self.path.join(CLEAN_SHUTDOWN);
        let disk = &*self.host.disk;
        disk.remove_file(&marker)
            .map_err(LogFault::io("remove", &marker))?;
        disk.sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))
    }

    /// The directory's id.
    pub fn id(&self) -> DirectoryId {
        self.id
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The marker found at opening; `None` means that its logs must be recovered.
    pub fn clean_shutdown(&self) -> Option<&CleanShutdown> {
        self.clean_shutdown.as_ref()
    }

    /// The partitions in it; those being deleted, moved or set aside are left out, and so is the metadata of a cluster of
    /// Apache Kafka.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn partitions(&self) -> Result<Vec<PartitionDir>, LogFault> {
        self.partition_dirs(|name| {
            TopicPartition::parse(name).filter(|found| found.topic != CLUSTER_METADATA)
        })
    }

    /// Copies of partitions that were being moved here from another log directory.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn future_logs(&self) -> Result<Vec<PartitionDir>, LogFault> {
        self.partition_dirs(|name| TopicPartition::parse(strip_unique_suffix(name, FUTURE_SUFFIX)?))
    }

    /// Whether the name of a copy of this partition's log would still say which it is.
    pub fn fits_future_suffix(partition: &TopicPartition) -> bool {
        partition.to_string().len() + 1 + ID_DIGITS + FUTURE_SUFFIX.len() <= MAX_NAME_BYTES
    }

    /// Makes the empty directory of such a copy, durably.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn create_future_dir(&self, partition: &TopicPartition) -> Result<PartitionDir, LogFault> {
        let (disk, path) = (&*self.host.disk, self.unique_path(partition, FUTURE_SUFFIX));
        disk.create_dir_all(&path)
            .map_err(LogFault::io("create", &path))?;
        disk.sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))?;
        let partition = partition.clone();
        Ok(PartitionDir { partition, path })
    }

    /// Gives such a copy the partition's name: it is its log from here on.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn promote_future_dir(&mut self, future: &PartitionDir) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        disk.rename(&future.path, &self.partition_path(&future.partition))
            .map_err(LogFault::io("rename", &future.path))?;
        disk.sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))
    }

    /// A log leaves for `to`, where it has a whole copy. Returns what is left here, for [`LogDir::remove`].
    ///
    /// It loses its name here first: a start refuses a log that lies in two directories, and takes the copy of one that lies in
    /// none.
    ///
    /// # Errors
    /// Faults of either disk. The log has its name here again then, if the disks allow it.
    pub fn move_partition(&mut self, to: &mut LogDir, future: &PartitionDir) -> Result<PathBuf, LogFault> {
        let (disk, partition) = (self.host.disk.clone(), &future.partition);
        // What an earlier stay has left in the checkpoints there is not true of this log.
        to.remove_from_checkpoints(partition)?;
        let (source_path, deleted_path) = (
            self.partition_path(partition),
            self.unique_path(partition, DELETE_SUFFIX),
        );
        disk.rename(&source_path, &deleted_path)
            .map_err(LogFault::io("rename", &source_path))?;
        let synced = disk
            .sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path));
        if let Err(fault) = synced.and_then(|()| to.promote_future_dir(future)) {
            drop(disk.rename(&to.partition_path(partition), &future.path));
            // Whatever the reason is, this directory cannot be used with a log that has no name.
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

    /// Where the log of a partition is, or would be created.
    pub fn partition_path(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition.to_string())
    }

    /// How to open the log of a partition, from the checkpoints and the marker.
    pub fn open_options(&self, partition: &TopicPartition) -> OpenOptions {
        let offset_in =
            |offsets: &BTreeMap<TopicPartition, Offset>| offsets.get(partition).copied().unwrap_or_default();
        let recover_from = match self.clean_shutdown.is_some() {
            true => None,
            false => Some(offset_in(&self.recovery_points)),
        };
        OpenOptions {
            recover_from,
            log_start: offset_in(&self.log_starts),
            high_watermark: offset_in(&self.high_watermarks),
            first_dirty_offset: offset_in(&self.cleaner_offsets),
        }
    }

    /// The recovery point that the checkpoint holds.
    pub fn recovery_point(&self, partition: &TopicPartition) -> Option<Offset> {
        self.recovery_points.get(partition).copied()
    }

    /// The log start that the checkpoint holds.
    pub fn log_start(&self, partition: &TopicPartition) -> Option<Offset> {
        self.log_starts.get(partition).copied()
    }

    /// The watermark that the checkpoint holds.
    pub fn high_watermark(&self, partition: &TopicPartition) -> Option<Offset> {
        self.high_watermarks.get(partition).copied()
    }

    /// How far the checkpoint says that it was compacted.
    pub fn first_dirty_offset(&self, partition: &TopicPartition) -> Option<Offset> {
        self.cleaner_offsets.get(partition).copied()
    }

    /// Lowers one recovery point in the checkpoint, at once; the others stay. Owed before a cut (see
    /// [`crate::Log::truncate_to`]). Nothing happens when the checkpoint does not hold a higher one.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn lower_recovery_point(&mut self, partition: &TopicPartition, to: Offset) -> Result<(), LogFault> {
        // What is written in the place of what was cut off is not clean.
        if self
            .first_dirty_offset(partition)
            .is_some_and(|cleaned| to < cleaned)
        {
            self.remove_from_checkpoint(CLEANER_OFFSETS, |dir| &mut dir.cleaner_offsets, partition)?;
        }
        let current = self.recovery_points.get(partition).copied();
        let Some(current) = current.filter(|current| to < *current) else {
            return Ok(());
        };
        self.recovery_points.insert(partition.clone(), to);
        let written = self.write_offsets(RECOVERY_POINTS, &self.recovery_points);
        if written.is_err() {
            // What could not be written is still owed.
            self.recovery_points.insert(partition.clone(), current);
        }
        written
    }

    /// Takes note of a recovery point without writing it down. Nothing happens when a higher one is held: to lower it is owed
    /// to the disk (see [`LogDir::lower_recovery_point`]), and would count as done.
    pub fn update_recovery_point(&mut self, partition: &TopicPartition, point: Offset) {
        let current = self.recovery_points.entry(partition.clone()).or_insert(point);
        *current = point.max(*current);
    }

    /// Writes down the recovery points as they are known.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn checkpoint_recovery_points(&self) -> Result<(), LogFault> {
        self.write_offsets(RECOVERY_POINTS, &self.recovery_points)
    }

    /// Forgets, at once, what the checkpoints hold of a partition. Owed before a log is created under a name that an
    /// earlier one had, and when a log begins anew at a lower start: it would be cut, or trusted, as that one. Nothing
    /// happens when they hold nothing.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn remove_from_checkpoints(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        self.remove_from_checkpoint(CLEANER_OFFSETS, |dir| &mut dir.cleaner_offsets, partition)?;
        self.remove_from_checkpoint(RECOVERY_POINTS, |dir| &mut dir.recovery_points, partition)?;
        self.remove_from_checkpoint(LOG_STARTS, |dir| &mut dir.log_starts, partition)?;
        self.remove_from_checkpoint(HIGH_WATERMARKS, |dir| &mut dir.high_watermarks, partition)
    }

    /// What could not be written down is still there, and is tried again by the next one who asks.
    fn remove_from_checkpoint(
        &mut self,
        name: &str,
        offsets: fn(&mut Self) -> &mut BTreeMap<TopicPartition, Offset>,
        partition: &TopicPartition,
    ) -> Result<(), LogFault> {
        let Some(current) = offsets(self).remove(partition) else {
            return Ok(());
        };
        let rest = offsets(self).clone();
        let written = self.write_offsets(name, &rest);
        if written.is_err() {
            offsets(self).insert(partition.clone(), current);
        }
        written
    }

    /// Replaces the checkpoint of recovery points.
    ///
    /// # Errors
    /// Faults of the disk; it then says what it said before.
    pub fn write_recovery_points(&mut self, points: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        self.replace_checkpoint(RECOVERY_POINTS, |dir| &mut dir.recovery_points, points)
    }

    /// Replaces the checkpoint of log starts.
    ///
    /// # Errors
    /// Faults of the disk; it then says what it said before.
    pub fn write_log_starts(&mut self, starts: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        self.replace_checkpoint(LOG_STARTS, |dir| &mut dir.log_starts, starts)
    }

    /// Replaces the checkpoint of watermarks.
    ///
    /// # Errors
    /// Faults of the disk; it then says what it said before.
    pub fn write_high_watermarks(&mut self, offsets: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        self.replace_checkpoint(HIGH_WATERMARKS, |dir| &mut dir.high_watermarks, offsets)
    }

    /// Replaces the checkpoint of the cleaner. Logs that were never cleaned are left out.
    ///
    /// # Errors
    /// Faults of the disk; it then says what it said before.
    pub fn write_cleaner_offsets(&mut self, offsets: &[(TopicPartition, Offset)]) -> Result<(), LogFault> {
        let cleaned = offsets.iter().filter(|(_, offset)| Offset::ZERO < *offset);
        let cleaned: Vec<_> = cleaned.cloned().collect();
        match cleaned.is_empty() && self.cleaner_offsets.is_empty() {
            true => Ok(()),
            false => self.replace_checkpoint(CLEANER_OFFSETS, |dir| &mut dir.cleaner_offsets, &cleaned),
        }
    }

    /// What could not be written is not taken for written: a recovery point that must be lowered would count as lowered.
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

    fn write_offsets(&self, name: &str, offsets: &BTreeMap<TopicPartition, Offset>) -> Result<(), LogFault> {
        let path = self.path.join(name);
        host::replace_file(
            &*self.host.disk,
            &path,
            checkpoint::format_offsets(offsets).as_bytes(),
        )
        .map_err(LogFault::io("write", &path))
    }

    /// Marks a clean shutdown (L-24). Last of all, after every log is closed and synced and the checkpoints written.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn write_clean_shutdown(&mut self, marker: &CleanShutdown) -> Result<(), LogFault> {
        let path = self.path.join(CLEAN_SHUTDOWN);
        let text = checkpoint::format_clean_shutdown(marker);
        host::replace_file(&*self.host.disk, &path, text.as_bytes()).map_err(LogFault::io("write", &path))
    }

    /// Deletes a partition: its directory is renamed at once, so that the name is free; the caller removes the returned
    /// path with [`LogDir::remove`] when no reader needs it any more. Its lines leave the checkpoints when these are
    /// written next, or with [`LogDir::remove_from_checkpoints`].
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn delete_partition(&mut self, partition: &TopicPartition) -> Result<PathBuf, LogFault> {
        self.rename_partition(partition, DELETE_SUFFIX)
    }

    /// Sets a partition aside that the cluster does not know here: renamed, kept, not served (L-22).
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn rename_to_stray(&mut self, partition: &TopicPartition) -> Result<PathBuf, LogFault> {
        self.rename_partition(partition, STRAY_SUFFIX)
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
        let (from, to) = (
            self.partition_path(partition),
            self.unique_path(partition, suffix),
        );
        self.host
            .disk
            .rename(&from, &to)
            .map_err(LogFault::io("rename", &from))?;
        self.host
            .disk
            .sync_dir(&self.path)
            .map_err(LogFault::io("sync", &self.path))?;
        Ok(to)
    }

    /// Removes what [`LogDir::delete_partition`] renamed.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn remove(&self, path: &Path) -> Result<(), LogFault> {
        match self.host.disk.remove_dir_all(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done.map_err(LogFault::io("remove", path)),
        }
    }

    /// Paths that an earlier process was deleting and did not finish.
    ///
    /// # Errors
    /// Faults of the disk.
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

/// What stands before `.<id><suffix>` in `<topic>-<partition>.<id><suffix>`, as both programs rename directories. A long name is
/// cut short, and then the id must be one. Nobody else's directory is meant.
fn strip_unique_suffix<'a>(name: &'a str, suffix: &str) -> Option<&'a str> {
    let (partition, unique) = name.strip_suffix(suffix)?.rsplit_once('.')?;
    let is_id = unique.len() == ID_DIGITS && unique.bytes().all(|b| b.is_ascii_hexdigit());
    let is_ours = is_id || (!unique.is_empty() && TopicPartition::parse(partition).is_some());
    is_ours.then_some(partition)
}

/// A checkpoint that is missing or cannot be understood is empty: what it knew is then found out again (L-17).
fn read_offsets(host: &LogHost, path: &Path) -> Result<BTreeMap<TopicPartition, Offset>, LogFault> {
    let text = read_text(host, path)?;
    Ok(text
        .and_then(|text| checkpoint::parse_offsets(&text))
        .unwrap_or_default())
}
