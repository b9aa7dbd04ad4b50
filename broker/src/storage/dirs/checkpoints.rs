//! What a broker notes in its log directories beside the logs: the checkpoints, and the mark of an orderly stop (L-23, L-24).
//!
//! Must not: decide which mark that is; [`CleanShutdownMarker::for_shutdown`] does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker_core::lifecycle::CleanShutdownMarker;
use ids::Offset;
use partition_log::{CleanShutdown, LogDir, LogFault, TopicPartition};

use super::LogDirs;
use super::checkpoint_offsets::CheckpointOffsets;
use super::directory::DirIndex;
use crate::convert;
use crate::storage::recovery::RecoveryProgress;

/// How often recovery points are written while logs are being recovered.
const RECOVERY_CHECKPOINT_INTERVAL_MS: i64 = 1_000;

/// Whether every log that the cluster gives to this broker had been opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLoading {
    /// It had.
    Finished,
    /// The broker was asked to stop before.
    Unfinished,
}

impl LogDirs {
    /// The mark that an orderly stop left in all of them (R1.15); nothing if one lacks it or has another.
    pub fn clean_shutdown_marker(&self) -> Option<CleanShutdownMarker> {
        let offsets: Option<Vec<CleanShutdownMarker>> = self
            .dirs
            .iter()
            .map(|dir| {
                dir.log_dir
                    .lock()
                    .clean_shutdown()
                    .and_then(convert::parse_clean_shutdown)
            })
            .collect();
        let offsets = offsets?;
        let first = offsets.first()?.clone();
        offsets.iter().all(|entry| *entry == first).then_some(first)
    }

    /// How often logs have been cut so far, for [`CheckpointOffsets::truncations`].
    pub fn truncation_count(&self) -> u64 {
        self.truncations.lock().count()
    }

    fn invalidate_offsets(&self, partition: &TopicPartition) {
        self.truncations.lock().invalidate(partition);
    }

    /// The recovery point that is written down for a log.
    pub fn checkpointed_recovery_point(&self, partition: &TopicPartition, dir: DirIndex) -> Offset {
        let log_dir = self.dirs[dir.0].log_dir.lock();
        log_dir.recovery_point(partition).unwrap_or_default()
    }

    /// How far the recovery is of logs that were not closed in order.
    pub fn recovery(&self) -> &Arc<RecoveryProgress> {
        &self.recovery
    }

    /// A log was recovered and synced before `point`. That is written down now and then, so that a process that is killed
    /// half-way does not begin from the start again.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn record_recovered(
        &self,
        partition: &TopicPartition,
        dir: DirIndex,
        point: Offset,
        now: host::WallMs,
    ) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        log_dir.update_recovery_point(partition, point);
        let written = self.recovery_written_ms.load(Ordering::Relaxed);
        if now.0 - written < RECOVERY_CHECKPOINT_INTERVAL_MS {
            return Ok(());
        }
        self.recovery_written_ms.store(now.0, Ordering::Relaxed);
        log_dir.checkpoint_recovery_points()
    }

    /// Writes down, at once, that a log begins anew: nothing that was noted of it before counts any more.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn forget_offsets(&self, partition: &TopicPartition, dir: DirIndex) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        self.invalidate_offsets(partition);
        log_dir.remove_from_checkpoints(partition)
    }

    /// Writes down, at once, that a log was cut and is durable only before `to`. Marks that were noted before the cut and
    /// are not written yet no longer count.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn lower_recovery_point(
        &self,
        partition: &TopicPartition,
        dir: DirIndex,
        to: Offset,
    ) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        self.invalidate_offsets(partition);
        log_dir.lower_recovery_point(partition, to)
    }

    /// A log was cleaned or moved: that work is done again after a kill, unless the checkpoints tell of it.
    pub fn request_checkpoint(&self) {
        self.checkpoints_due.notify_one();
    }

    /// Waits for that.
    pub async fn checkpoint_requested(&self) {
        self.checkpoints_due.notified().await;
    }

    /// Writes the watermarks down.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn write_high_watermarks(&self, offsets: &[CheckpointOffsets]) -> Result<(), LogFault> {
        self.write_checkpoint(
            "the high watermarks",
            offsets,
            |entry| entry.high_watermark,
            LogDir::high_watermark,
            LogDir::write_high_watermarks,
        )
    }

    /// Writes down recovery points, log starts, and how far logs are compacted.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn write_recovery_checkpoints(&self, offsets: &[CheckpointOffsets]) -> Result<(), LogFault> {
        let points = self.write_checkpoint(
            "the recovery points",
            offsets,
            |entry| entry.recovery_point,
            LogDir::recovery_point,
            LogDir::write_recovery_points,
        );
        let starts = self.write_checkpoint(
            "the log start offsets",
            offsets,
            |entry| entry.log_start,
            LogDir::log_start,
            LogDir::write_log_starts,
        );
        let cleaned = self.write_checkpoint(
            "the cleaner's offsets",
            offsets,
            |entry| entry.cleaned_upto,
            LogDir::first_dirty_offset,
            LogDir::write_cleaner_offsets,
        );
        points.and(starts).and(cleaned)
    }

    /// Writes the checkpoints again as they were found, where a directory was not left in order: a sync of theirs may have
    /// failed, and the disk may hold older ones, or still the mark of an orderly stop. A fault is told here.
    pub fn rewrite_checkpoints(&self) {
        if self.dirs.iter().any(|dir| !dir.was_clean) {
            let points = self.write_recovery_checkpoints(&[]);
            // What could not be written is written with the next ones.
            drop(points.and(self.write_high_watermarks(&[])));
        }
    }

    /// The logs on the disk that this process has not opened: there was no room, or they are damaged, or it has not come
    /// to them.
    fn unopened_logs(&self) -> BTreeMap<TopicPartition, DirIndex> {
        let owners = self.owners.lock();
        let locations = self.locations.lock();
        let unopened = locations.iter().filter(|(name, _)| !owners.contains(name));
        unopened.map(|(name, dir)| (name.clone(), *dir)).collect()
    }

    /// Writes one checkpoint in every directory that works. Where a mark is void, or the log was not opened, what is written
    /// already stays. What cannot be written in one is reported here, and keeps no other from being written.
    fn write_checkpoint(
        &self,
        operation: &'static str,
        offsets: &[CheckpointOffsets],
        select: impl Fn(&CheckpointOffsets) -> Offset,
        stored: impl Fn(&LogDir, &TopicPartition) -> Option<Offset>,
        write: impl Fn(&mut LogDir, &[(TopicPartition, Offset)]) -> Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        let unopened = self.unopened_logs();
        let mut result = Ok(());
        for (index, dir) in self.dirs.iter().enumerate() {
            if self.is_offline(DirIndex(index)) {
                continue;
            }
            let mut log_dir = dir.log_dir.lock();
            let mut entries: Vec<_> = {
                let truncations = self.truncations.lock();
                let offset = |entry: &CheckpointOffsets| match truncations.is_stale(entry) {
                    true => stored(&log_dir, &entry.partition),
                    false => Some(select(entry)),
                };
                let entries = offsets.iter().filter(|entry| entry.dir.0 == index);
                entries
                    .filter_map(|entry| Some((entry.partition.clone(), offset(entry)?)))
                    .collect()
            };
            let others = unopened.iter().filter(|(_, location)| location.0 == index);
            entries.extend(others.filter_map(|(name, _)| Some((name.clone(), stored(&log_dir, name)?))));
            let written = write(&mut log_dir, &entries);
            drop(log_dir);
            result = result.and(self.record_checkpoint_result(DirIndex(index), operation, written));
        }
        result
    }

    fn record_checkpoint_result(
        &self,
        dir: DirIndex,
        operation: &'static str,
        written: Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        match &written {
            Ok(()) => {
                self.incomplete.lock().remove(&(dir, operation));
            }
            Err(fault) => {
                self.incomplete.lock().insert((dir, operation));
                self.report_fault(dir, "cannot write a checkpoint", &operation, fault);
            }
        }
        written
    }

    /// Marks a clean shutdown in every directory that works. Last of all (L-24). Where not every log had been opened, only
    /// a directory that was clean before still is: what else lies there was never recovered.
    ///
    /// Where a log lies in another directory than the assigned one, the mark names nobody: no log has to be recovered, yet
    /// the next process is trusted with nothing. It may come without that directory, and the controller would take the
    /// replica for one that still has what it had (R3.80).
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn mark_clean_shutdown(
        &self,
        marker: &CleanShutdownMarker,
        loading: LogLoading,
    ) -> Result<(), LogFault> {
        let (failed, missing) = (self.offline_dirs(), self.incomplete.lock().clone());
        let unopened = self.unopened_logs();
        let entry = match self.misplaced.lock().is_empty() {
            true => convert::to_clean_shutdown(marker),
            false => CleanShutdown::default(),
        };
        let mut result = Ok(());
        for (index, dir) in self.dirs.iter().enumerate() {
            let all_opened =
                loading == LogLoading::Finished && unopened.values().all(|other| other.0 != index);
            let is_complete = missing
                .iter()
                .all(|(incomplete_dir, _)| incomplete_dir.0 != index);
            let is_clean = (all_opened || dir.was_clean) && is_complete;
            if is_clean && !failed.contains(&DirIndex(index)) {
                result = result.and(dir.log_dir.lock().write_clean_shutdown(&entry));
            }
        }
        result
    }
}
