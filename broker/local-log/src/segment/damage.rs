//! Records the damage of a segment, and keeps reads away from it.
//!
//! Any reader may suspect a segment. Only a scan of the whole segment locates the damage, or clears the suspicion.

use std::ops::Range;

use ids::Offset;

use super::Segment;
use super::damage_state::{DamagedRange, Harm, SegmentDamage};
use super::scan::ScanError;
use crate::errors::LogFault;

impl Segment {
    pub(crate) fn damage(&self) -> Option<SegmentDamage> {
        self.damage.lock().as_deref().cloned()
    }

    pub(crate) fn set_damage(&self, damage: Option<SegmentDamage>) {
        *self.damage.lock() = damage.map(Box::new);
    }

    pub(crate) fn damaged_range_of(&self, offset: Offset) -> Option<DamagedRange> {
        let mut ranges = self.damage()?.ranges.into_iter();
        ranges.find(|range| range.offsets.contains(&offset))
    }

    /// Records that a read has failed. Returns true if that is news.
    pub(crate) fn suspect(&self, fault: &LogFault) -> bool {
        let mut damage = self.damage.lock();
        let Some(known) = &mut *damage else {
            *damage = Some(Box::new(SegmentDamage::suspected(
                Harm::FailedReads,
                fault.to_string(),
            )));
            return true;
        };
        if let LogFault::Corrupt { path, position, .. } = fault
            && path == self.log.path()
            && (known.ranges.iter()).any(|range| range.positions.contains(&(*position as u32)))
        {
            return false;
        }
        let is_news = known.is_located || known.harm < Harm::FailedReads;
        known.harm = Harm::FailedReads;
        known.is_located = false;
        is_news
    }

    /// Replaces the files of an active segment that are lost, so that it can be closed and synced for its repair.
    pub(crate) fn replace_lost_files(&self) -> Result<(), LogFault> {
        self.log.get_or_create()?;
        if self.txn_index.size_bytes() > 0 {
            self.txn_index.file().get_or_create()?;
        }
        let mut indexes = self.indexes_mut();
        indexes.offsets.clear_if_unreadable()?;
        indexes.times.clear_if_unreadable()
    }

    /// Returns the positions between the damaged ranges around `offset`, and the offset at which they start.
    ///
    /// # Errors
    /// `Corrupt` if the offset is in a damaged range.
    pub(super) fn intact_around(&self, offset: Offset, size: u32) -> Result<(Range<u32>, Offset), ScanError> {
        let mut positions = 0..size;
        let mut start = self.base;
        let Some(damage) = &*self.damage.lock() else {
            return Ok((positions, start));
        };
        for range in damage.ranges.iter().filter(|range| range.positions.start < size) {
            if offset.max(self.base) < range.offsets.start {
                positions.end = range.positions.start;
                break;
            }
            if offset < range.offsets.end {
                return Err(ScanError::Corrupt {
                    path: self.log.path().to_owned(),
                    position: range.positions.start.into(),
                    reason: format!(
                        "the offsets {} to {} cannot be read",
                        range.offsets.start,
                        range.offsets.end.0 - 1
                    ),
                });
            }
            positions.start = range.positions.end.min(size);
            start = range.offsets.end;
        }
        Ok((positions, start))
    }
}
