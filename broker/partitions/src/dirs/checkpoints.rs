//! The checkpoints and the clean shutdown marker in each log directory (L-23, L-24).
//!
//! This module must not decide the marker's contents. [`CleanShutdownMarker::for_shutdown`] decides the contents.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker_core::lifecycle::CleanShutdownMarker;
use ids::Offset;
use local_log::{CleanShutdown, LogDir, LogFault, TopicPartition};

use super::LogDirs;
use super::checkpoint_offsets::CheckpointOffsets;
use super::directory::DirIndex;
use crate::convert;
use crate::recovery::RecoveryProgress;

/// The interval for checkpointing recovery points during recovery.
const RECOVERY_CHECKPOINT_INTERVAL_MS: i64 = 1_000;

const HIGH_WATERMARKS: &str = "the high watermarks";

/// States whether every log assigned to this broker was opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLoading {
    Finished,
    /// Shutdown was requested before all logs were opened.
    Unfinished,
}

impl LogDirs {
    /// Returns the clean shutdown marker if all directories have the same one (R1.15).
    pub fn clean_shutdown_marker(&self) -> Option<CleanShutdownMarker> {
        let markers: Option<Vec<CleanShutdownMarker>> = self
            .dirs
            .iter()
            .map(|dir| {
                dir.log_dir
                    .lock()
                    .clean_shutdown()
                    .and_then(convert::parse_clean_shutdown)
            })
            .collect();
        let markers = markers?;
        let first = markers.first()?.clone();
        markers.iter().all(|entry| *entry == first).then_some(first)
    }

    /// Returns the number of truncations so far, for [`CheckpointOffsets::truncations`].
    pub fn truncation_count(&self) -> u64 {
        self.truncations.lock().count()
    }

    fn invalidate_offsets(&self, partition: &TopicPartition) {
        self.truncations.lock().invalidate(partition);
    }

    /// Returns the checkpointed recovery point of a log.
    pub fn checkpointed_recovery_point(&self, partition: &TopicPartition, dir: DirIndex) -> Offset {
        let log_dir = self.dirs[dir.0].log_dir.lock();
        log_dir.recovery_point(partition).unwrap_or_default()
    }

    /// Returns the offset to which a log's start may fall back after a crash.
    pub fn checkpointed_log_start(&self, partition: &TopicPartition, dir: DirIndex) -> Offset {
        let log_dir = self.dirs[dir.0].log_dir.lock();
        log_dir.log_start(partition).unwrap_or_default()
    }

    /// Returns the progress of recovery after an unclean shutdown.
    pub fn recovery(&self) -> &Arc<RecoveryProgress> {
        &self.recovery
    }

    /// Records that a log was recovered and synced below `point`. This is checkpointed periodically, so that a process
    /// killed during recovery does not start over.
    ///
    /// # Errors
    /// Disk errors.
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

    /// Immediately removes a log from the checkpoints, because it is restarting and its earlier offsets are invalid.
    ///
    /// # Errors
    /// Disk errors.
    pub fn forget_offsets(&self, partition: &TopicPartition, dir: DirIndex) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        self.invalidate_offsets(partition);
        log_dir.remove_from_checkpoints(partition)
    }

    /// Immediately checkpoints that a truncated log is durable only below `to`. Invalidates offsets that were collected
    /// before the truncation and are not written yet.
    ///
    /// # Errors
    /// Disk errors.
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

    /// Removes a log's first dirty offset from the checkpoint.
    ///
    /// # Errors
    /// Disk errors.
    pub fn forget_cleaner_offset(&self, partition: &TopicPartition, dir: DirIndex) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        self.invalidate_offsets(partition);
        log_dir.forget_cleaner_offset(partition)
    }

    /// Requests a checkpoint after a compaction or move, whose work would otherwise be repeated after a kill.
    pub fn request_checkpoint(&self) {
        self.checkpoints_due.notify_one();
    }

    /// Waits for [`Self::request_checkpoint`].
    pub async fn checkpoint_requested(&self) {
        self.checkpoints_due.notified().await;
    }

    /// Requests a checkpoint of the high watermarks before their interval ends.
    pub fn request_high_watermarks(&self) {
        self.high_watermarks_due.notify_one();
    }

    /// Waits for [`Self::request_high_watermarks`].
    pub async fn high_watermarks_requested(&self) {
        self.high_watermarks_due.notified().await;
    }

    /// Checkpoints the high watermarks.
    ///
    /// # Errors
    /// Disk errors.
    pub fn write_high_watermarks(&self, offsets: &[CheckpointOffsets]) -> Result<(), LogFault> {
        self.write_checkpoint(
            HIGH_WATERMARKS,
            offsets,
            |entry| entry.high_watermark,
            LogDir::high_watermark,
            |dir, log_dir, entries| {
                self.update_committed_epochs(dir, log_dir, offsets)?;
                log_dir.write_high_watermarks(entries)
            },
        )
    }

    fn update_committed_epochs(
        &self,
        dir: DirIndex,
        log_dir: &mut LogDir,
        offsets: &[CheckpointOffsets],
    ) -> Result<(), LogFault> {
        let truncations = self.truncations.lock();
        let current = offsets
            .iter()
            .filter(|entry| entry.dir == dir && !truncations.is_stale(entry));
        let epochs: Vec<_> = current
            .filter_map(|entry| Some((&entry.partition, entry.committed_epoch?)))
            .collect();
        drop(truncations);
        log_dir.update_committed_epochs(&epochs)
    }

    /// Checkpoints the logs that have no directory, where they have changed.
    ///
    /// # Errors
    /// Disk errors.
    pub fn write_empty_logs(&self) -> Result<(), LogFault> {
        self.write_to_each_dir("the empty logs", |_, log_dir| log_dir.checkpoint_empty_logs())
    }

    /// Checkpoints the high watermarks of the logs that changed, and keeps those of the others.
    ///
    /// # Errors
    /// Disk errors.
    pub fn update_high_watermarks(&self, changed: &[CheckpointOffsets]) -> Result<(), LogFault> {
        self.write_to_each_dir(HIGH_WATERMARKS, |dir, log_dir| {
            self.update_committed_epochs(dir, log_dir, changed)?;
            let truncations = self.truncations.lock();
            let current = changed
                .iter()
                .filter(|entry| entry.dir == dir && !truncations.is_stale(entry));
            let entries = current
                .map(|entry| (entry.partition.clone(), entry.high_watermark))
                .collect();
            drop(truncations);
            log_dir.update_high_watermarks(entries)
        })
    }

    /// Checkpoints the recovery points, log start offsets and cleaner offsets.
    ///
    /// # Errors
    /// Disk errors.
    pub fn write_recovery_checkpoints(&self, offsets: &[CheckpointOffsets]) -> Result<(), LogFault> {
        let points = self.write_checkpoint(
            "the recovery points",
            offsets,
            |entry| entry.recovery_point,
            LogDir::recovery_point,
            |_, log_dir, entries| log_dir.write_recovery_points(entries),
        );
        let starts = self.write_checkpoint(
            "the log start offsets",
            offsets,
            |entry| entry.log_start,
            LogDir::log_start,
            |_, log_dir, entries| log_dir.write_log_starts(entries),
        );
        let cleaned = self.write_checkpoint(
            "the cleaner's offsets",
            offsets,
            |entry| entry.cleaned_upto,
            LogDir::first_dirty_offset,
            |_, log_dir, entries| log_dir.write_cleaner_offsets(entries),
        );
        points.and(starts).and(cleaned)
    }

    /// Rewrites the checkpoints unchanged after an unclean shutdown. Their last sync may have failed, so the disk may
    /// hold older ones or a stale clean shutdown marker. Errors are reported here.
    pub fn rewrite_checkpoints(&self) {
        if self.dirs.iter().any(|dir| !dir.was_clean) {
            let points = self.write_recovery_checkpoints(&[]);
            // A failed write is repeated by the next checkpoint.
            drop(points.and(self.write_high_watermarks(&[])));
        }
    }

    /// Returns the logs on disk that this process has not opened, because of a full disk or corruption, or because it
    /// has not reached them yet.
    fn unopened_logs(&self) -> BTreeMap<TopicPartition, DirIndex> {
        let owners = self.owners.lock();
        let locations = self.locations.lock();
        let unopened = locations.iter().filter(|(name, _)| !owners.contains(name));
        unopened.map(|(name, dir)| (name.clone(), *dir)).collect()
    }

    /// Writes one checkpoint file in every online directory. Stale offsets, and unopened or missing logs, keep their stored values.
    fn write_checkpoint(
        &self,
        operation: &'static str,
        offsets: &[CheckpointOffsets],
        select: impl Fn(&CheckpointOffsets) -> Offset,
        stored: impl Fn(&LogDir, &TopicPartition) -> Option<Offset>,
        write: impl Fn(DirIndex, &mut LogDir, &[(TopicPartition, Offset)]) -> Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        let unopened = self.unopened_logs();
        let missing = self.missing_logs();
        self.write_to_each_dir(operation, |dir, log_dir| {
            let mut entries: Vec<_> = {
                let truncations = self.truncations.lock();
                let offset = |entry: &CheckpointOffsets| {
                    if truncations.is_stale(entry) {
                        stored(log_dir, &entry.partition)
                    } else {
                        Some(select(entry))
                    }
                };
                let entries = offsets.iter().filter(|entry| entry.dir == dir);
                entries
                    .filter_map(|entry| Some((entry.partition.clone(), offset(entry)?)))
                    .collect()
            };
            let others = unopened.iter().filter(|(_, location)| **location == dir);
            entries.extend(others.filter_map(|(name, _)| Some((name.clone(), stored(log_dir, name)?))));
            entries.extend(
                missing
                    .iter()
                    .filter_map(|name| Some((name.clone(), stored(log_dir, name)?))),
            );
            write(dir, log_dir, &entries)
        })
    }

    /// Runs a write in every online directory. A failure is reported here and does not stop the other directories.
    fn write_to_each_dir(
        &self,
        operation: &'static str,
        write: impl Fn(DirIndex, &mut LogDir) -> Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        let mut result = Ok(());
        for dir in (0..self.dirs.len())
            .map(DirIndex)
            .filter(|dir| !self.is_offline(*dir))
        {
            let written = write(dir, &mut self.dirs[dir.0].log_dir.lock());
            result = result.and(self.record_checkpoint_result(dir, operation, written));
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

    /// Writes the clean shutdown marker in every online directory, as the last step (L-24). If not all logs were
    /// opened, only directories that were already clean are marked, because the others were never recovered.
    ///
    /// If a log is outside its assigned directory, the marker has no broker epoch: no log needs recovery, but the
    /// controller does not trust the next process. That process may start without the directory, and the controller
    /// would assume that the replica still has its data (R3.80).
    ///
    /// # Errors
    /// Disk errors.
    pub fn mark_clean_shutdown(
        &self,
        marker: &CleanShutdownMarker,
        loading: LogLoading,
    ) -> Result<(), LogFault> {
        let failed = self.offline_dirs();
        let missing = self.incomplete.lock().clone();
        let unopened = self.unopened_logs();
        let clean_shutdown = if self.misplaced.lock().is_empty() {
            convert::to_clean_shutdown(marker)
        } else {
            CleanShutdown::default()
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
                let untrusted = self.untrusted_logs_in(DirIndex(index));
                let mut log_dir = dir.log_dir.lock();
                let written = log_dir.write_untrusted_logs(&untrusted);
                result = result.and(written.and_then(|()| log_dir.write_clean_shutdown(&clean_shutdown)));
            }
        }
        result
    }
}
