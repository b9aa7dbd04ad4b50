//! What a broker notes in its log directories beside the logs: the checkpoints, and the mark of an orderly stop (L-23, L-24).
//!
//! Must not: decide which mark that is; [`CleanShutdownMarker::for_shutdown`] does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker_core::lifecycle::CleanShutdownMarker;
use ids::Offset;
use partition_log::{CleanShutdown, LogDir, LogFault, TopicPartition};

use super::Dirs;
use super::directory::DirIndex;
use super::marks::Marks;
use crate::convert;
use crate::storage::recovery::RecoveryProgress;

/// How often recovery points are written while logs are being recovered.
const RECOVERY_WRITTEN_EVERY_MS: i64 = 1_000;

/// Whether every log that the cluster gives to this broker had been opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loading {
    /// It had.
    Finished,
    /// The broker was asked to stop before.
    Unfinished,
}

impl Dirs {
    /// The mark that an orderly stop left in all of them (R1.15); nothing if one lacks it or has another.
    pub fn clean_stop(&self) -> Option<CleanShutdownMarker> {
        let marks: Option<Vec<CleanShutdownMarker>> = self
            .dirs
            .iter()
            .map(|dir| {
                dir.log_dir
                    .lock()
                    .clean_shutdown()
                    .and_then(convert::clean_stop_to_core)
            })
            .collect();
        let marks = marks?;
        let first = marks.first()?.clone();
        marks.iter().all(|mark| *mark == first).then_some(first)
    }

    /// How often logs have been cut so far, for [`Marks::cuts`].
    pub fn cuts(&self) -> u64 {
        self.cuts.lock().count()
    }

    fn void_marks(&self, partition: &TopicPartition) {
        self.cuts.lock().void_marks(partition);
    }

    /// The recovery point that is written down for a log.
    pub fn written_recovery_point(&self, partition: &TopicPartition, dir: DirIndex) -> Offset {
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
    pub fn recovered(
        &self,
        partition: &TopicPartition,
        dir: DirIndex,
        point: Offset,
        now: host::WallMs,
    ) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        log_dir.update_recovery_point(partition, point);
        let written = self.recovery_written_ms.load(Ordering::Relaxed);
        if now.0 - written < RECOVERY_WRITTEN_EVERY_MS {
            return Ok(());
        }
        self.recovery_written_ms.store(now.0, Ordering::Relaxed);
        log_dir.checkpoint_recovery_points()
    }

    /// Writes down, at once, that a log begins anew: nothing that was noted of it before counts any more.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn forget_marks(&self, partition: &TopicPartition, dir: DirIndex) -> Result<(), LogFault> {
        let mut log_dir = self.dirs[dir.0].log_dir.lock();
        self.void_marks(partition);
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
        self.void_marks(partition);
        log_dir.lower_recovery_point(partition, to)
    }

    /// A log was cleaned or moved: that work is done again after a kill, unless the checkpoints tell of it.
    pub fn checkpoints_are_due(&self) {
        self.checkpoints_due.notify_one();
    }

    /// Waits for that.
    pub async fn until_checkpoints_are_due(&self) {
        self.checkpoints_due.notified().await;
    }

    /// Writes the watermarks down.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn write_high_watermarks(&self, marks: &[Marks]) -> Result<(), LogFault> {
        self.each(
            "the watermarks",
            marks,
            |mark| mark.high_watermark,
            LogDir::high_watermark,
            LogDir::write_high_watermarks,
        )
    }

    /// Writes down recovery points, log starts, and how far logs are compacted.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn write_recovery(&self, marks: &[Marks]) -> Result<(), LogFault> {
        let points = self.each(
            "the recovery points",
            marks,
            |mark| mark.recovery_point,
            LogDir::recovery_point,
            LogDir::write_recovery_points,
        );
        let starts = self.each(
            "the log starts",
            marks,
            |mark| mark.log_start,
            LogDir::log_start,
            LogDir::write_log_starts,
        );
        let cleaned = self.each(
            "the cleaner's offsets",
            marks,
            |mark| mark.cleaned_upto,
            LogDir::first_dirty_offset,
            LogDir::write_cleaner_offsets,
        );
        points.and(starts).and(cleaned)
    }

    /// Writes the checkpoints again as they were found, where a directory was not left in order: a sync of theirs may have
    /// failed, and the disk may hold older ones, or still the mark of an orderly stop. A fault is told here.
    pub fn write_checkpoints_again(&self) {
        if self.dirs.iter().any(|dir| !dir.was_clean) {
            let points = self.write_recovery(&[]);
            // What could not be written is written with the next ones.
            drop(points.and(self.write_high_watermarks(&[])));
        }
    }

    /// The logs on the disk that this process has not opened: there was no room, or they are damaged, or it has not come
    /// to them.
    fn unopened(&self) -> BTreeMap<TopicPartition, DirIndex> {
        let owners = self.owners.lock();
        let placed = self.placed.lock();
        let unopened = placed.iter().filter(|(name, _)| !owners.contains(name));
        unopened.map(|(name, dir)| (name.clone(), *dir)).collect()
    }

    /// Writes one checkpoint in every directory that works. Where a mark is void, or the log was not opened, what is written
    /// already stays. What cannot be written in one is reported here, and keeps no other from being written.
    fn each(
        &self,
        what: &'static str,
        marks: &[Marks],
        noted: impl Fn(&Marks) -> Offset,
        held: impl Fn(&LogDir, &TopicPartition) -> Option<Offset>,
        write: impl Fn(&mut LogDir, &[(TopicPartition, Offset)]) -> Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        let unopened = self.unopened();
        let mut all = Ok(());
        for (index, dir) in self.dirs.iter().enumerate() {
            if self.has_failed(DirIndex(index)) {
                continue;
            }
            let mut log_dir = dir.log_dir.lock();
            let mut here: Vec<_> = {
                let cuts = self.cuts.lock();
                let offset = |mark: &Marks| match cuts.is_void(mark) {
                    true => held(&log_dir, &mark.partition),
                    false => Some(noted(mark)),
                };
                let here = marks.iter().filter(|mark| mark.dir.0 == index);
                here.filter_map(|mark| Some((mark.partition.clone(), offset(mark)?)))
                    .collect()
            };
            let others = unopened.iter().filter(|(_, lies_in)| lies_in.0 == index);
            here.extend(others.filter_map(|(name, _)| Some((name.clone(), held(&log_dir, name)?))));
            let written = write(&mut log_dir, &here);
            drop(log_dir);
            all = all.and(self.checkpointed(DirIndex(index), what, written));
        }
        all
    }

    fn checkpointed(
        &self,
        dir: DirIndex,
        what: &'static str,
        written: Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        match &written {
            Ok(()) => {
                self.missing.lock().remove(&(dir, what));
            }
            Err(fault) => {
                self.missing.lock().insert((dir, what));
                self.report(dir, "a checkpoint cannot be written", &what, fault);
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
    pub fn mark_clean(&self, stop: &CleanShutdownMarker, loading: Loading) -> Result<(), LogFault> {
        let (failed, missing) = (self.failed(), self.missing.lock().clone());
        let unopened = self.unopened();
        let mark = match self.misplaced.lock().is_empty() {
            true => convert::clean_stop_to_log(stop),
            false => CleanShutdown::default(),
        };
        let mut all = Ok(());
        for (index, dir) in self.dirs.iter().enumerate() {
            let all_opened = loading == Loading::Finished && unopened.values().all(|other| other.0 != index);
            let is_whole = missing.iter().all(|(lacks, _)| lacks.0 != index);
            let is_clean = (all_opened || dir.was_clean) && is_whole;
            if is_clean && !failed.contains(&DirIndex(index)) {
                all = all.and(dir.log_dir.lock().write_clean_shutdown(&mark));
            }
        }
        all
    }
}
