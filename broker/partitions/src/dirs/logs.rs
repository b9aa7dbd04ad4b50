//! The logs in the log directories: their locations, the topic that owns each name, and opening, creating, renaming and
//! deleting them.
//!
//! This module must not hold a log. Each lane holds its own.

use std::path::{Path, PathBuf};

use broker_core::log_ownership::{self, ExistingLog, LogOwners};
use broker_core::log_trust::Distrust;
use ids::{DirectoryId, Offset, PartitionId, PartitionIndex, TopicId};
use local_log::{Log, LogConfig, LogDir, LogFault, OpenReport, TopicPartition};
use tracing::{debug, warn};

use super::LogDirs;
use super::directory::DirIndex;

impl LogDirs {
    /// Returns the directory that holds this partition, or would hold it.
    pub fn dir_for(&self, partition: &TopicPartition, assigned: DirectoryId) -> DirIndex {
        let known = self.locations.lock().get(partition).copied();
        known.unwrap_or_else(|| self.choose_dir(assigned))
    }

    /// Returns the partitions that have a log on disk.
    pub fn partitions_on_disk(&self) -> Vec<TopicPartition> {
        self.locations.lock().keys().cloned().collect()
    }

    /// Returns true if the broker has a log, or an offline directory that may hold one.
    pub fn may_have_logs(&self) -> bool {
        !self.locations.lock().is_empty() || (0..self.dirs.len()).any(|dir| self.is_offline(DirIndex(dir)))
    }

    /// Opens a partition's log, or creates it in the assigned directory (R3.80) or else in the one with the fewest
    /// partitions (L-56). A log found in another directory stays there and is reported.
    ///
    /// # Errors
    /// Disk errors, or a recreated topic has the name.
    pub fn open_log(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
        assigned: DirectoryId,
        config: LogConfig,
        now: host::WallMs,
    ) -> Result<(Log, DirIndex, OpenReport), LogFault> {
        let mut owners = self.owners.lock();
        self.check_name_is_not_reused(partition, topic)?;
        let mut is_known_empty = false;
        if !owners.contains(partition) {
            is_known_empty = self.forget_empty_log(partition);
            self.promote_future_log(partition, topic, assigned)?;
        }
        let known = self.locations.lock().get(partition).copied();
        if owners.is_owned_by_other(partition, topic) {
            // The next start removes the files.
            self.release_name(partition, LogDir::delete_partition)?;
        } else if let Some(dir) = known {
            if self.is_offline(dir) {
                return Err(self.offline_fault(dir));
            }
            drop(owners);
            let (log, report) = self.open_existing_log(partition, topic, dir, &config, now)?;
            owners = self.owners.lock();
            self.check_name_is_not_reused(partition, topic)?;
            let found = log.topic_id();
            // The log of a diskless partition starts at any offset before its topic ID is durable.
            let is_empty =
                log.log_end() == Offset::ZERO || (config.is_diskless() && log.view().size_bytes() == 0);
            match log_ownership::classify_existing_log(found, is_empty, topic) {
                ExistingLog::SameTopic => {
                    owners.claim(partition.clone(), topic);
                    self.compare_with_recovery_point(partition, dir, &log)?;
                    let index = PartitionIndex(partition.partition);
                    if !self.is_in_assigned_dir(PartitionId { topic, index }, dir, assigned) {
                        self.log_misplaced(partition, dir, assigned);
                    }
                    return Ok((log, dir, report));
                }
                ExistingLog::Uninitialized => {
                    drop(log);
                    // The directory may have been emptied.
                    let earlier_ends = self.take_earlier_ends(partition, topic);
                    if let Some((dir, path)) = self.release_name(partition, LogDir::delete_partition)? {
                        self.remove(dir, &path)?;
                    }
                    self.earlier_ends.lock().insert(partition.clone(), earlier_ends);
                }
                ExistingLog::OtherTopic => {
                    drop(log);
                    warn!(%partition, %topic, "the existing log belongs to another topic ID; renaming and keeping it as a stray \
                     log");
                    // Its topic ID may be damaged, and the new log then lacks what this one had.
                    let earlier_ends = self.take_earlier_ends(partition, topic);
                    self.release_as_stray(partition)?;
                    if found.is_none() || earlier_ends.topic.is_some() {
                        self.earlier_ends.lock().insert(partition.clone(), earlier_ends);
                    }
                }
            }
        }
        if !is_known_empty {
            self.distrust(partition, self.distrust_of_new_log());
        }
        self.create_log(&mut owners, partition, topic, assigned, config, now)
    }

    /// Notices a log that has lost its tail. It needs a lower recovery point, because new appends are not durable.
    fn compare_with_recovery_point(
        &self,
        partition: &TopicPartition,
        dir: DirIndex,
        log: &Log,
    ) -> Result<(), LogFault> {
        if log.log_end() < self.checkpointed_recovery_point(partition, dir) {
            self.distrust(partition, Distrust::Incomplete);
        }
        match self.lower_recovery_point(partition, dir, log.recovery_point()) {
            // The disk is too full, so it is written before the next append.
            Err(fault) if fault.is_retriable() => Ok(()),
            lowered => lowered,
        }
    }

    /// A power loss can take a log that never had a record, so only after a clean shutdown is a missing log incomplete.
    fn distrust_of_new_log(&self) -> Distrust {
        if self.dirs.iter().all(|dir| dir.was_clean) {
            Distrust::Incomplete
        } else {
            Distrust::Unproven
        }
    }

    fn open_existing_log(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
        dir: DirIndex,
        config: &LogConfig,
        now: host::WallMs,
    ) -> Result<(Log, OpenReport), LogFault> {
        self.finish_replay(partition)?;
        let index = PartitionIndex(partition.partition);
        let image = self.newest_image.load_full();
        let id = PartitionId { topic, index };
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        let path = log_dir.partition_path(partition);
        let mut options = log_dir.take_open_options(partition);
        options.leader_epoch = image.partition(id).map(|state| state.leader_epoch);
        if image.remote.logs.contains_key(&id) {
            // Tiering may have been turned off since, which raises the log start offset to the first local segment.
            options.is_log_start_exact = false;
        }
        drop(log_dir);
        let unclean = !self.dirs[dir.0].was_clean;
        if unclean {
            self.recovery.start(now);
        }
        let (log, report) = Log::open(&self.host, &path, config.clone(), options, now)?;
        if unclean {
            self.recovery
                .record_recovered(report.scanned_bytes, self.clock.wall());
        }
        self.log_open_report(partition, &report);
        Ok((log, report))
    }

    fn create_log(
        &self,
        owners: &mut LogOwners<TopicPartition>,
        partition: &TopicPartition,
        topic: TopicId,
        assigned: DirectoryId,
        config: LogConfig,
        now: host::WallMs,
    ) -> Result<(Log, DirIndex, OpenReport), LogFault> {
        let dir = self.choose_dir(assigned);
        if self.is_offline(dir) {
            // The assigned directory failed, which is being reported, or all did and the broker is exiting.
            return Err(self.offline_fault(dir));
        }
        self.dirs[dir.0].log_dir.lock().check_link_target(partition)?;
        let replaces_lost_log = self.has_earlier_ends(partition, topic) && !config.is_diskless();
        if replaces_lost_log {
            self.dirs[dir.0]
                .log_dir
                .lock()
                .remove_offsets_of_lost_log(partition)?;
        } else {
            self.forget_offsets(partition, dir)?;
        }
        let path = self.dirs[dir.0].log_dir.lock().partition_path(partition);
        let count = self.locations.lock().len();
        let is_lazy = config
            .lazy_creation_threshold
            .is_some_and(|threshold| count >= threshold);
        // A log without a directory has no checkpoint entries, which must keep what it lacks.
        let log = if is_lazy && !replaces_lost_log {
            self.dirs[dir.0].log_dir.lock().add_empty_log(partition, topic);
            Log::create_lazily(&self.host, &path, config, topic, now)
        } else {
            Log::create(&self.host, &path, config, topic, now)?
        };
        self.locations.lock().insert(partition.clone(), dir);
        owners.claim(partition.clone(), topic);
        Ok((log, dir, OpenReport::default()))
    }

    pub(super) fn offline_fault(&self, dir: DirIndex) -> LogFault {
        LogFault::Io {
            operation: "use",
            path: self.dirs[dir.0].path.clone(),
            source: std::io::Error::other("the log directory is offline"),
        }
    }

    fn log_open_report(&self, partition: &TopicPartition, report: &OpenReport) {
        if !report.stray_files.is_empty() {
            warn!(%partition, files = ?report.stray_files, "renamed and kept files that are not segments of this log");
        }
        if report.rebuilt_txn_indexes > 0 {
            warn!(%partition, segments = report.rebuilt_txn_indexes,
                "rebuilt transaction indexes that were missing, modified or not checkpointed");
        }
        if report.rebuilt_epochs {
            warn!(%partition, "rebuilt the leader epochs, because their checkpoint disagreed with the batches");
        }
        if let Some(truncation) = &report.truncated_tail {
            warn!(%partition, log_end = truncation.log_end.0, removed_bytes = truncation.removed_bytes, why = %truncation.reason,
                "truncated a corrupt log tail");
            if !report.truncated_files.is_empty() {
                warn!(%partition, files = ?report.truncated_files, "kept the batches after the damage; `millrace log dump` prints them");
            }
        } else if report.scanned_bytes > 0 {
            debug!(%partition, scanned_bytes = report.scanned_bytes, "log recovered");
        }
    }

    fn choose_dir(&self, assigned: DirectoryId) -> DirIndex {
        if let Some(index) = self.dirs.iter().position(|dir| dir.id == assigned) {
            return DirIndex(index);
        }
        if self.count() == 1 {
            return DirIndex(0);
        }
        let failed = self.offline_dirs.lock().clone();
        let locations = self.locations.lock();
        let load = |index: usize| locations.values().filter(|dir| dir.0 == index).count();
        let usable = (0..self.dirs.len()).filter(|index| !failed.contains(&DirIndex(*index)));
        DirIndex(usable.min_by_key(|index| load(*index)).unwrap_or(0))
    }

    /// Deletes a partition by renaming its directory, which frees the name immediately. Returns the path for
    /// [`LogDirs::remove`], or `None` if another topic already owns the name. Call [`LogDirs::sync`] before the removal.
    ///
    /// # Errors
    /// Disk errors.
    pub fn delete(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
    ) -> Result<Option<(DirIndex, PathBuf)>, LogFault> {
        let mut owners = self.owners.lock();
        if !owners.release(partition, topic) {
            return Ok(None);
        }
        let renamed = self.release_name(partition, LogDir::delete_partition_unsynced)?;
        self.truncations.lock().forget(partition);
        self.remove_future_logs(partition, topic);
        Ok(renamed)
    }

    /// Like [`LogDirs::delete`], but the log stays on the disk as a stray.
    ///
    /// # Errors
    /// Disk errors.
    pub fn keep_as_stray(&self, partition: &TopicPartition, topic: TopicId) -> Result<(), LogFault> {
        let mut owners = self.owners.lock();
        let dir = self.locations.lock().get(partition).copied();
        if !owners.release(partition, topic) {
            return Ok(());
        }
        self.release_as_stray(partition)?;
        self.truncations.lock().forget(partition);
        self.remove_future_logs(partition, topic);
        // After a crash, its checkpointed offsets would pass for those of a lost log.
        dir.map_or(Ok(()), |dir| {
            self.dirs[dir.0].log_dir.lock().remove_from_checkpoints(partition)
        })
    }

    /// Makes the deletions in a directory durable.
    ///
    /// # Errors
    /// Disk errors.
    pub fn sync(&self, dir: DirIndex) -> Result<(), LogFault> {
        self.dirs[dir.0].log_dir.lock().sync()
    }

    /// Returns true if this topic owns the name, meaning that no recreated topic has taken it.
    pub fn owns_name(&self, partition: &TopicPartition, topic: TopicId) -> bool {
        self.owners.lock().is_owned_by(partition, topic)
    }

    /// Runs `act` if this topic owns the name, and prevents a recreated topic from taking it meanwhile.
    pub fn with_name_owned<T>(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
        act: impl FnOnce() -> T,
    ) -> Option<T> {
        let owners = self.owners.lock();
        owners.is_owned_by(partition, topic).then(act)
    }

    /// Renames and keeps a log that is not assigned to this broker (L-22).
    ///
    /// # Errors
    /// Disk errors.
    pub fn rename_as_stray(&self, partition: &TopicPartition) -> Result<(), LogFault> {
        let _owners = self.owners.lock();
        self.release_as_stray(partition)
    }

    /// Renames and keeps a log that is too damaged to open. The next one is known to lack its records.
    ///
    /// # Errors
    /// Disk errors.
    pub fn set_aside_damaged(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
        fault: &LogFault,
    ) -> Result<(), LogFault> {
        let _owners = self.owners.lock();
        self.check_name_is_not_reused(partition, topic)?;
        let earlier_ends = self.take_earlier_ends(partition, topic);
        let released = self.release_as_stray(partition);
        self.earlier_ends.lock().insert(partition.clone(), earlier_ends);
        released?;
        warn!(%partition, %fault, "a log is too damaged to open; it is renamed and kept as a stray log, and copied again");
        Ok(())
    }

    fn release_as_stray(&self, partition: &TopicPartition) -> Result<(), LogFault> {
        self.finish_replay(partition)?;
        if let Some((dir, path)) = self.release_name(partition, LogDir::rename_to_stray)? {
            self.count_stray(dir, partition.clone(), path);
        }
        Ok(())
    }

    /// Deletes a log that is not open, if it belongs to `topic`. Returns false if it does not.
    ///
    /// # Errors
    /// Disk errors.
    pub fn discard(&self, partition: &TopicPartition, topic: TopicId) -> Result<bool, LogFault> {
        let _owners = self.owners.lock();
        let dir = self.locations.lock().get(partition).copied();
        if !dir.is_some_and(|dir| self.dirs[dir.0].log_dir.lock().has_log_of(partition, topic)) {
            return Ok(false);
        }
        if let Some((dir, path)) = self.release_name(partition, LogDir::delete_partition)? {
            self.remove(dir, &path)?;
        }
        Ok(true)
    }

    /// Renames a partition's directory, so that its name is free.
    fn release_name(
        &self,
        partition: &TopicPartition,
        rename: fn(&mut LogDir, &TopicPartition) -> Result<PathBuf, LogFault>,
    ) -> Result<Option<(DirIndex, PathBuf)>, LogFault> {
        self.earlier_ends.lock().remove(partition);
        let Some(dir) = self.locations.lock().remove(partition) else {
            return Ok(None);
        };
        let renamed = rename(&mut self.dirs[dir.0].log_dir.lock(), partition);
        if renamed.is_err() {
            // The log is still in place, so its name stays taken.
            self.locations.lock().insert(partition.clone(), dir);
        } else {
            self.untrusted.lock().remove(partition);
        }
        Ok(Some((dir, renamed?)))
    }

    /// Removes a directory that [`LogDirs::delete`] renamed.
    ///
    /// # Errors
    /// Disk errors.
    pub(super) fn remove(&self, dir: DirIndex, path: &Path) -> Result<(), LogFault> {
        self.dirs[dir.0].log_dir.lock().remove(path)
    }
}
