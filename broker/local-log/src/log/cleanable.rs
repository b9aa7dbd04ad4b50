//! Decides when a log needs compaction, and up to which offset (L-35, L-36).
//!
//! This module must not read more than one header per segment, or read it twice. This check runs constantly for every
//! log.

use std::ops::Range;
use std::sync::Arc;

use host::WallMs;

use super::Log;
use super::append::SyncAction;
use super::cleaner_state::DeleteHorizon;
use crate::cleaner::{
    CancelToken, CleanerLimits, CleanerStats, CleaningPass, CleaningPlan, SourceSegment, TombstonePolicy,
};
use crate::errors::LogFault;
use ids::Offset;

/// The reason to compact a log now, in ascending order of urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CleaningReason {
    /// Tombstones or markers have been kept for `delete.retention.ms`.
    DeleteHorizon,
    /// The dirty ratio exceeds `min.cleanable.dirty.ratio`.
    DirtyRatio,
    /// A record has waited longer than `max.compaction.lag.ms`.
    MaxLag,
}

/// The part of a log that can be compacted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "LogToClean")]
pub struct CleanableRange {
    /// The cleanable offsets that were never compacted.
    pub dirty: Range<Offset>,
    /// The size of the segments with dirty records.
    pub dirty_bytes: u64,
    /// The size of the segments before them.
    pub clean_bytes: u64,
    /// The time by which the oldest dirty record exceeds `max.compaction.lag.ms`.
    pub overdue_ms: u64,
    /// `None` if no compaction is due.
    pub reason: Option<CleaningReason>,
}

impl CleanableRange {
    /// Returns the dirty share of the dirty and clean bytes, in millionths.
    pub fn dirty_ratio_ppm(&self) -> u32 {
        let total = u128::from(self.dirty_bytes + self.clean_bytes);
        (u128::from(self.dirty_bytes) * 1_000_000).div_ceil(total.max(1)) as u32
    }
}

impl Log {
    /// Restores the first dirty offset from the checkpoint. An offset beyond the recovery point is ignored (L-35).
    pub(crate) fn restore_cleaner_state(&mut self, upto: Offset) {
        if self.config.cleanup.compacts() || self.bounds.log_start < upto {
            self.empty_batches_below = self.bounds.log_end;
        }
        if Offset::ZERO < upto && upto <= self.recovery_point {
            self.cleaner_state.first_dirty_offset = upto;
            self.cleaner_state.delete_horizon = self.stored_delete_horizon();
        }
    }

    /// Returns the first dirty offset, for the checkpoint. Below it, no key has two records.
    pub fn first_dirty_offset(&self) -> Offset {
        self.cleaner_state.first_dirty_offset
    }

    /// Rolls the active segment if it has a record older than `max.compaction.lag.ms`, even without an append. Returns
    /// the sync that compaction is waiting for, if any.
    ///
    /// # Errors
    /// I/O errors.
    pub fn prepare_cleaning(&mut self, now: WallMs) -> Result<SyncAction, LogFault> {
        self.apply_pending_renames()?;
        if !self.config.cleanup.compacts() {
            return Ok(SyncAction::None);
        }
        if self.overdue_ms(self.segments.len() - 1, now)? > 0 {
            self.roll(self.bounds.log_end, now)?;
        }
        Ok(if self.recovery_point < self.active_segment().base {
            SyncAction::Background
        } else {
            SyncAction::None
        })
    }

    /// Returns the cleanable range, or `None` if `cleanup.policy` does not compact or the log needs a repair.
    ///
    /// # Errors
    /// I/O errors.
    pub fn cleanable_range(
        &self,
        now: WallMs,
        tombstones: TombstonePolicy,
    ) -> Result<Option<CleanableRange>, LogFault> {
        if !self.config.cleanup.compacts()
            || self.config.is_diskless()
            || !self.view().repair_targets().is_empty()
            || self.gaps.is_some()
        {
            return Ok(None);
        }
        let from = self.cleaner_state.first_dirty_offset.max(self.bounds.log_start);
        let first = self
            .segments
            .partition_point(|segment| segment.base <= from)
            .saturating_sub(1);
        let mut end = first;
        while self.is_cleanable(end, now)? {
            end += 1;
        }
        let size = |indexes: Range<usize>| self.segments[indexes].iter().map(|s| u64::from(s.size())).sum();
        let mut cleanable = CleanableRange {
            dirty: from..self.segments[end].base.max(from),
            dirty_bytes: size(first..end),
            clean_bytes: size(0..first),
            overdue_ms: 0,
            reason: None,
        };
        if let Some(oldest) = (first..end).find(|index| self.segments[*index].size() > 0) {
            cleanable.overdue_ms = self.overdue_ms(oldest, now)?;
        }
        cleanable.reason = if cleanable.overdue_ms > 0 {
            Some(CleaningReason::MaxLag)
        } else if cleanable.dirty_ratio_ppm() > self.config.compaction.min_dirty_ppm {
            Some(CleaningReason::DirtyRatio)
        } else {
            // After a crash, the high watermark may be below the segments that were compacted before.
            let is_cleanable = (from..=self.bounds.last_stable).contains(&self.segments[end].base)
                && cleanable.clean_bytes + cleanable.dirty_bytes > 0;
            let can_delete = tombstones == TombstonePolicy::Expire && self.may_have_expired_tombstones(now);
            (is_cleanable && can_delete).then_some(CleaningReason::DeleteHorizon)
        };
        Ok(Some(cleanable))
    }

    fn may_have_expired_tombstones(&self, now: WallMs) -> bool {
        match self.cleaner_state.delete_horizon {
            DeleteHorizon::At(horizon) => horizon <= now,
            DeleteHorizon::Unknown => self.bounds.log_start < self.cleaner_state.first_dirty_offset,
            DeleteHorizon::None => false,
        }
    }

    /// Returns true if a segment may be compacted (L-35). It must also be durable: a power loss must not take a record
    /// that superseded a deleted one.
    fn is_cleanable(&self, index: usize, now: WallMs) -> Result<bool, LogFault> {
        let Some(next) = self.segments.get(index + 1) else {
            return Ok(false);
        };
        let stable = self.bounds.last_stable;
        #[cfg(feature = "mutants")]
        let stable = if crate::mutants::cleaned_past_watermark() {
            self.bounds.log_end
        } else {
            stable
        };
        if stable.min(self.recovery_point) < next.base {
            return Ok(false);
        }
        let segment = &self.segments[index];
        let lag_ms = self.config.compaction.min_lag_ms;
        Ok(lag_ms == 0 || segment.size() == 0 || lag_ms <= age_ms(segment.largest_timestamp()?, now))
    }

    fn overdue_ms(&self, index: usize, now: WallMs) -> Result<u64, LogFault> {
        let segment = &self.segments[index];
        match self.config.compaction.max_lag_ms {
            Some(lag_ms) if segment.size() > 0 => {
                Ok(age_ms(segment.first_timestamp()?, now).saturating_sub(lag_ms))
            }
            _ => Ok(0),
        }
    }

    /// Starts a compaction pass if one is due and none is running. No segment is deleted until the pass is dropped.
    ///
    /// # Errors
    /// I/O errors.
    pub fn start_cleaning(
        &mut self,
        now: WallMs,
        tombstones: TombstonePolicy,
        limits: CleanerLimits,
    ) -> Result<Option<CleaningPass>, LogFault> {
        self.apply_pending_renames()?;
        let cleanable = self.cleanable_range(now, tombstones)?;
        let Some(cleanable) = cleanable
            .filter(|cleanable| cleanable.reason.is_some() && !self.cleaner_state.cancel_token.has_holders())
        else {
            return Ok(None);
        };
        let sources = self.segments.windows(2).map(|pair| SourceSegment {
            segment: pair[0].clone(),
            end: pair[1].base,
            epochs: Arc::clone(&self.epochs),
        });
        Ok(Some(CleaningPass::new(CleaningPlan {
            host: self.host.clone(),
            dir: self.dir.clone(),
            config: self.config.clone(),
            limits,
            now,
            tombstones,
            segments: self.segments.clone().into(),
            sources: sources
                .take_while(|source| source.end <= cleanable.dirty.end)
                .collect(),
            dirty: cleanable.dirty,
            producers: self.producers.retained_batches(self.bounds.high_watermark),
            epochs: self.epochs.clone(),
            cancel_token: self.cleaner_state.cancel_token.clone(),
        })))
    }

    /// Records a completed pass, unless it was cancelled meanwhile.
    pub fn finish_cleaning(&mut self, token: &CancelToken, stats: &CleanerStats) {
        if self.cleaner_state.is_current(token) {
            self.cleaner_state.first_dirty_offset = stats.end_offset;
            self.cleaner_state.delete_horizon = stats
                .delete_horizon
                .map_or(DeleteHorizon::None, DeleteHorizon::At);
            self.store_delete_horizon();
        }
    }
}

fn age_ms(time: i64, now: WallMs) -> u64 {
    u64::try_from(now.0.saturating_sub(time)).unwrap_or(0)
}
