//! Truncates a log: from the end when it diverges from its leader, and from the start when records are deleted.
//!
//! This module must not choose the offset. Leaders, followers and retention choose the offset.

use std::sync::Arc;

use super::active::{ActiveSegment, RollTimestamp};
use super::append::SyncAction;
use super::sidecar_files::read_snapshot;
use super::{DirState, EpochCheckpointState, Log};
use crate::errors::{LogFault, ReadError};
use crate::files::{EPOCH_CHECKPOINT, file_name, parse_file_name, remove_if_exists};
use crate::leader_epoch_cache::{EpochChange, LeaderEpochCache};
use crate::producer_state::{ProducerStateTable, replay_from};
use crate::segment::{BatchLocation, Segment};
use ids::Offset;

impl Log {
    /// Removes everything from `end` on (F-23). An `end` at or above the log end offset removes no record. An `end`
    /// below the first segment restarts the log there. Only whole batches are removed, including one that contains
    /// `end`.
    ///
    /// The truncation must be synced before anything is written in its place. Otherwise a power loss could restore the
    /// old records below a high watermark that refers to the new ones.
    ///
    /// The recovery point may decrease, and its checkpoint must be lowered before the truncation. Otherwise, if that
    /// write fails, a power loss could leave unsynced records below the old recovery point.
    ///
    /// A full disk never fails a truncation. After any other error the truncation may be partial, and the caller must
    /// read the log end offset again.
    ///
    /// # Errors
    /// I/O errors.
    pub fn truncate_to(&mut self, end: Offset) -> Result<SyncAction, LogFault> {
        if self.bounds.log_end <= end {
            // An epoch that this replica led without writing starts at the log end offset. The leader does not have
            // that epoch, and would report the same divergence forever.
            self.truncate_epochs_from_end()?;
            self.publish_snapshot();
            return Ok(SyncAction::None);
        }
        if end < self.segments[0].base {
            // A tiered log keeps its log start offset, which would otherwise delete the remote records.
            return self.truncate_fully_and_start_at(end.min(self.bounds.log_start));
        }
        self.apply_pending_renames()?;
        self.leave_journal()?;
        self.generation += 1;
        let kept = self.segments.partition_point(|segment| segment.base <= end);
        let target = self.segments[kept - 1].clone();
        let found = first_removed_batch(&target, end)?;
        let truncated = Arc::new(target.truncated(found)?);
        truncated.max_timestamp()?;
        // Compaction may have left no batch around `end`. The log still ends there.
        let new_end = found.map_or(end, |batch| batch.base.min(end));
        let remaining = [&self.segments[..kept - 1], std::slice::from_ref(&truncated)].concat();
        // This may meet a damaged batch, which must leave the log as it is.
        let (producers, snapshot_offset) = self.replay_producers(&remaining, new_end)?;
        self.assert_independent_of_journal();
        self.checkpoint_segments_except(kept - 1..self.segments.len())?;
        let removed = self.segments.split_off(kept);
        self.segments[kept - 1] = truncated.clone();
        let roll_timestamp = if truncated.size() == 0 {
            RollTimestamp::Empty
        } else {
            RollTimestamp::Unknown
        };
        self.active = ActiveSegment::new(&self.host, &self.config, roll_timestamp, self.active.created);
        self.clamp_bounds(new_end);
        // Readers must stop using the data before it is removed.
        self.publish_snapshot();
        // A truncated batch that is resent must not look like a duplicate, even if removing the files fails.
        self.producers = producers;
        self.snapshot_offset = snapshot_offset;
        self.remove_snapshots_after(snapshot_offset)?;
        self.truncate_epochs_from_end()?;
        self.publish_snapshot();
        self.remove_segment_files(&removed)?;
        truncated.truncate_files()?;
        self.checkpoint_segments()?;
        Ok(SyncAction::BeforeResponse)
    }

    /// Removes all records and restarts the log at `start` (F-24), which also becomes the high watermark. See
    /// [`Log::truncate_to`] for the required sync and recovery point checkpoint.
    ///
    /// # Errors
    /// I/O errors.
    pub fn truncate_fully_and_start_at(&mut self, start: Offset) -> Result<SyncAction, LogFault> {
        self.reset_to(start)?;
        Ok(SyncAction::BeforeResponse)
    }

    /// Syncs what a killed process may have truncated without a sync. A truncation to the recovery point leaves nothing
    /// for recovery to find, and a sync of every such log would delay the start, so the first write does it.
    pub(super) fn sync_earlier_truncation(&mut self) -> Result<(), LogFault> {
        if !self.may_have_unsynced_truncation {
            return Ok(());
        }
        let segment = &self.active_segment().log;
        segment
            .get()?
            .sync_data()
            .map_err(LogFault::io("sync", segment.path()))?;
        self.host
            .disk
            .sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))?;
        self.may_have_unsynced_truncation = false;
        Ok(())
    }

    pub(super) fn reset_to(&mut self, start: Offset) -> Result<(), LogFault> {
        self.create_directory()?;
        // A log that starts above 0 counts as having records. Without its topic ID, a restart would set it aside.
        if start > Offset::ZERO && !self.config.is_diskless() {
            self.sync_identity()?;
        }
        self.apply_pending_renames()?;
        self.leave_journal()?;
        self.assert_independent_of_journal();
        self.gaps = None;
        self.checkpoint_segments_except(0..self.segments.len())?;
        self.cleaner_state.truncate_to(Offset::ZERO);
        self.generation += 1;
        // This segment stays if a step below fails, for example on a full disk.
        let created = Arc::new(Segment::create_lazily(&self.host.disk, &self.dir, start));
        let removed = std::mem::replace(&mut self.segments, vec![created]);
        self.active = ActiveSegment::new(
            &self.host,
            &self.config,
            RollTimestamp::Empty,
            self.active.created,
        );
        self.producers = ProducerStateTable::default();
        self.snapshot_offset = None;
        self.bounds.log_start = start;
        self.bounds.log_end = start;
        self.bounds.high_watermark = start;
        self.bounds.last_stable = start;
        self.recovery_point = start;
        self.synced_records_end = start;
        self.truncate_epochs(LeaderEpochCache::default())?;
        // Readers must stop using the files before they are removed.
        self.publish_snapshot();
        self.remove_segment_files(&removed)?;
        if matches!(self.epoch_checkpoint, EpochCheckpointState::Stale) {
            // The disk is full. After a restart, the old file would claim that its last epoch reaches up to `start`.
            remove_if_exists(&*self.host.disk, &self.dir.join(EPOCH_CHECKPOINT))?;
        }
        self.remove_snapshots_after(None)?;
        self.segments[0] = Arc::new(Segment::create(&self.host.disk, &self.dir, start)?);
        self.publish_snapshot();
        Ok(())
    }

    /// Raises the log start offset (L-27 to L-29), and never lowers it. Returns its new value.
    ///
    /// # Errors
    /// `OffsetOutOfRange` above the high watermark, or an I/O error.
    pub fn increment_log_start(&mut self, to: Offset) -> Result<Offset, ReadError> {
        let log_start = self.bounds.log_start;
        let log_end = self.bounds.high_watermark;
        if log_end < to {
            return Err(ReadError::OffsetOutOfRange {
                requested: to,
                log_start,
                log_end,
            });
        }
        if log_start < to {
            self.bounds.log_start = to;
            self.bounds.last_stable = self.bounds.last_stable.max(to);
            self.trim_gaps();
            let mut epochs = (*self.epochs).clone();
            if epochs.truncate_from_start(to) == EpochChange::Changed {
                self.truncate_epochs(epochs)?;
            }
            self.publish_snapshot();
        }
        Ok(self.bounds.log_start)
    }

    /// Lowers all boundary offsets to a new log end offset.
    fn clamp_bounds(&mut self, end: Offset) {
        self.bounds.log_end = end;
        self.bounds.log_start = self.bounds.log_start.min(end);
        self.bounds.high_watermark = self.bounds.high_watermark.min(end);
        self.bounds.last_stable = self.bounds.last_stable.min(end);
        self.recovery_point = self.recovery_point.min(end);
        self.synced_records_end = self.synced_records_end.min(end);
        self.cleaner_state.truncate_to(end);
        self.trim_gaps();
    }

    /// Returns the producer state of segments that end at `end`, and the offset of the snapshot on which it rests.
    fn replay_producers(
        &self,
        segments: &[Arc<Segment>],
        end: Offset,
    ) -> Result<(ProducerStateTable, Option<Offset>), LogFault> {
        let mut producers = ProducerStateTable::default();
        let mut snapshot_offset = None;
        for offset in self.snapshot_offsets()?.into_iter().rev() {
            let path = self.dir.join(file_name(offset, ".snapshot"));
            if offset <= end
                && let Some(loaded) = read_snapshot(&*self.host.disk, &path)?
            {
                producers = loaded;
                snapshot_offset = Some(offset);
                break;
            }
        }
        let from = snapshot_offset.unwrap_or(segments[0].base);
        replay_from(segments, &mut producers, from, Offset(i64::MAX))?;
        Ok((producers, snapshot_offset))
    }

    fn remove_snapshots_after(&self, kept: Option<Offset>) -> Result<(), LogFault> {
        for offset in self.snapshot_offsets()?.into_iter().rev() {
            if kept < Some(offset) {
                remove_if_exists(&*self.host.disk, &self.dir.join(file_name(offset, ".snapshot")))?;
            }
        }
        Ok(())
    }

    fn truncate_epochs_from_end(&mut self) -> Result<(), LogFault> {
        let mut epochs = (*self.epochs).clone();
        if epochs.truncate_from_end(self.bounds.log_end) == EpochChange::Changed {
            self.truncate_epochs(epochs)?;
        }
        Ok(())
    }

    pub(super) fn snapshot_offsets(&self) -> Result<Vec<Offset>, LogFault> {
        let names = self
            .host
            .disk
            .list(&self.dir)
            .map_err(LogFault::io("list", &self.dir))?;
        Ok(names
            .iter()
            .filter_map(|entry| parse_file_name(&entry.name, ".snapshot"))
            .collect())
    }

    /// Removes the newest segment first, so that a crash midway leaves no gap.
    pub(super) fn remove_segment_files(&mut self, removed: &[Arc<Segment>]) -> Result<(), LogFault> {
        self.unsynced.dir_state = DirState::Changed;
        for segment in removed.iter().rev() {
            for path in Segment::paths(&self.dir, segment.base) {
                remove_if_exists(&*self.host.disk, &path)?;
            }
        }
        Ok(())
    }
}

/// Finds the batch with which a truncation to `end` starts. That batch may be damaged if it is the first, or is known to be.
fn first_removed_batch(segment: &Segment, end: Offset) -> Result<Option<BatchLocation>, LogFault> {
    let start = match segment.damaged_range_of(end) {
        Some(range) => Some((range.offsets.start, range.positions.start)),
        None => (end == segment.base).then_some((end, 0)),
    };
    if let Some((base, position)) = start {
        return Ok(Some(BatchLocation {
            base,
            last: base,
            position,
            size: 0,
        }));
    }
    segment
        .find(end, segment.size())
        .map_err(|error| error.into_fault())
}
