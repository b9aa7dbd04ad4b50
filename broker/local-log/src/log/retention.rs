//! Deletes old segments by log start offset, size and age (L-30 to L-33).
//!
//! This module must not delete uncommitted records, or part of a segment.

use std::path::PathBuf;

use host::WallMs;

use super::retention_policy::{DeletionReason, RetentionLimits, deletable_segments};
use super::{DirState, Log};
use crate::errors::{LogFault, ReadError};
use crate::files::{DELETED, file_name, remove_if_exists, with_suffix};
use crate::segment::Segment;
use ids::Offset;

/// The default of `message.timestamp.after.max.ms`. A timestamp that is less far ahead delays retention only a little.
const FUTURE_MS_MAX: i64 = 60 * 60 * 1000;

/// A segment that was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedSegment {
    pub base: Offset,
    pub size_bytes: u32,
    pub reason: DeletionReason,
    /// The renamed files, to be removed after `file.delete.delay.ms`.
    pub paths: Vec<PathBuf>,
}

impl Log {
    /// Deletes the segments that retention allows, oldest first, and raises the log start offset to the first remaining
    /// segment. The files are only renamed; the caller removes the returned paths after `file.delete.delay.ms`. Nothing
    /// is deleted during a compaction pass. Local retention of a tiered log does not move the log start offset.
    ///
    /// A segment is deleted only if it is below the log start offset, if it is committed and its own timestamps or size are
    /// past a limit, or if the committed pointer has its records. While retention is paused, the config has no limits.
    ///
    /// # Errors
    /// I/O errors. The log start offset may have moved all the same.
    pub fn delete_old_segments(&mut self, now: WallMs) -> Result<Vec<DeletedSegment>, LogFault> {
        if self.cleaner_state.is_being_cleaned() {
            return Ok(Vec::new());
        }
        self.apply_pending_renames()?;
        self.align_log_start()?;
        let limits = if self.config.cleanup.deletes() && self.gaps.is_none() {
            RetentionLimits {
                bytes: self.config.retention_bytes,
                ms: self
                    .config
                    .retention_ms
                    .filter(|ms| self.has_remote_expired(*ms, now)),
            }
        } else {
            RetentionLimits::default()
        };
        let mut reasons = deletable_segments(&self.segments, self.bounds, limits, now)?;
        if reasons.len() == self.segments.len() {
            match self.roll_for_deletion(now) {
                // On a full disk, delete the other segments anyway. That frees space for the roll.
                Err(fault) if fault.is_retriable() => {
                    reasons.pop();
                }
                rolled => rolled?,
            }
        }
        if !reasons.is_empty() {
            self.raise_log_start(self.segments[reasons.len()].base)?;
        }
        let copied = if self.gaps.is_none() {
            self.apply_local_retention(reasons.len(), now)?
        } else {
            self.segments_up_to_remote_gap().saturating_sub(reasons.len())
        };
        reasons.extend(std::iter::repeat_n(DeletionReason::LocalRetention, copied));
        self.delete_first_segments(reasons)
    }

    /// Returns the end offset and the timestamp of the oldest segment, if only its timestamp in the future keeps a later
    /// segment that has expired (L-31). The object store's segments are not examined.
    ///
    /// # Errors
    /// I/O errors.
    pub fn retention_blocker(&self, now: WallMs) -> Result<Option<(Offset, WallMs)>, LogFault> {
        if !self.config.cleanup.deletes() || self.config.remote.is_some() {
            return Ok(None);
        }
        let (Some(retention_ms), [oldest, closed @ .., _]) = (self.config.retention_ms, &self.segments[..])
        else {
            return Ok(None);
        };
        let timestamp = oldest.largest_timestamp()?;
        if timestamp.saturating_sub(now.0) <= FUTURE_MS_MAX {
            return Ok(None);
        }
        for segment in closed {
            if segment.largest_timestamp()? < now.0.saturating_sub_unsigned(retention_ms) {
                return Ok(Some((closed[0].base, WallMs(timestamp))));
            }
        }
        Ok(None)
    }

    /// Deletes one segment for each reason.
    pub(super) fn delete_first_segments(
        &mut self,
        reasons: Vec<DeletionReason>,
    ) -> Result<Vec<DeletedSegment>, LogFault> {
        if reasons.is_empty() {
            return Ok(Vec::new());
        }
        let end = self.segments[reasons.len()].base;
        let remote_end = self.config.remote.map_or(Offset::ZERO, |remote| remote.end);
        assert!(
            end <= self.bounds.high_watermark && end <= self.bounds.log_start.max(remote_end),
            "a deleted segment must be committed, and below the log start offset or in the object store"
        );
        self.checkpoint_segments_except(0..reasons.len())?;
        let removed: Vec<_> = self.segments.drain(..reasons.len()).collect();
        self.trim_gaps();
        self.publish_snapshot();
        let mut deleted = Vec::new();
        for (segment, reason) in removed.iter().zip(reasons) {
            let paths = self.rename_segment_files(segment)?;
            deleted.push(DeletedSegment {
                base: segment.base,
                size_bytes: segment.size(),
                reason,
                paths,
            });
        }
        Ok(deleted)
    }

    /// Raises the log start offset, at most to the high watermark.
    pub(super) fn raise_log_start(&mut self, to: Offset) -> Result<(), LogFault> {
        match self.increment_log_start(to.min(self.bounds.high_watermark)) {
            Ok(_) => Ok(()),
            Err(ReadError::Fault(fault)) => Err(fault),
            Err(e) => unreachable!("the offset is committed: {e}"),
        }
    }

    /// Renames the files of a deleted segment, or removes them on a full disk. Readers with open handles are unaffected.
    fn rename_segment_files(&mut self, segment: &Segment) -> Result<Vec<PathBuf>, LogFault> {
        self.unsynced.dir_state = DirState::Changed;
        let snapshot = self.dir.join(file_name(segment.base, ".snapshot"));
        let mut renamed = Vec::new();
        let [log, index, time_index, txn_index] = Segment::paths(&self.dir, segment.base);
        // After a crash, an offset or time index without its `.log` file means that the segment was lost.
        for path in [index, time_index, log, txn_index, snapshot] {
            let deleted = with_suffix(&path, DELETED);
            match self.host.disk.rename(&path, &deleted) {
                Ok(()) => renamed.push(deleted),
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
                Err(e) => match LogFault::io("rename", &path)(e) {
                    // A new name needs space. A file that stayed would return at the next start, with a gap after it.
                    fault if fault.is_retriable() => remove_if_exists(&*self.host.disk, &path)?,
                    fault => return Err(fault),
                },
            }
        }
        Ok(renamed)
    }
}
