//! When a log is to be compacted, and how far (L-35, L-36).
//!
//! Must not: read more than a header of each segment, and that once: it is asked of every log, all the time.

use std::ops::Range;

use host::WallMs;

use super::Log;
use super::append::SyncNeed;
use super::cleanliness::Horizon;
use crate::cleaner::{Cleaned, CleanerLimits, Cleaning, Order, Source, Tombstones, Wanted};
use crate::errors::LogFault;
use ids::Offset;

/// Why a log is to be cleaned now; the more urgent, the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Due {
    /// Tombstones or markers have been kept for `delete.retention.ms`.
    Horizon,
    /// More of it than `min.cleanable.dirty.ratio` is dirty.
    Ratio,
    /// A record has waited longer than `max.compaction.lag.ms`.
    Lag,
}

/// How much there is to clean in a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dirt {
    /// What was never cleaned, and may be.
    pub dirty: Range<Offset>,
    /// Of the segments with such records.
    pub dirty_bytes: u64,
    /// Of those before them.
    pub clean_bytes: u64,
    /// By how much the oldest of them is over `max.compaction.lag.ms`.
    pub overdue_ms: u64,
    /// Whether it is time.
    pub due: Option<Due>,
}

impl Dirt {
    /// The dirty part of both, in millionths.
    pub fn ratio_ppm(&self) -> u32 {
        let all = u128::from(self.dirty_bytes + self.clean_bytes);
        (u128::from(self.dirty_bytes) * 1_000_000).div_ceil(all.max(1)) as u32
    }
}

impl Log {
    /// What a checkpoint says of a log that is being opened. One that speaks of more than is there says nothing (L-35).
    pub(crate) fn was_cleaned(&mut self, upto: Offset, now: WallMs) {
        if upto <= self.recovery_point {
            self.cleanliness.upto = upto;
            self.cleanliness.horizon = Horizon::SetBefore(now);
        }
    }

    /// Before this no key has two records; for the checkpoint.
    pub fn cleaned_upto(&self) -> Offset {
        self.cleanliness.upto
    }

    /// Ends the segment that is written if it holds a record older than `max.compaction.lag.ms`, though nothing is appended.
    /// Says whether a cleaning waits for a sync.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn prepare_cleaning(&mut self, now: WallMs) -> Result<SyncNeed, LogFault> {
        self.settle_renames()?;
        if !self.config.cleanup.compacts() {
            return Ok(SyncNeed::None);
        }
        if 0 < self.overdue_ms(self.segments.len() - 1, now)? {
            self.roll(self.bounds.log_end, now)?;
        }
        Ok(match self.recovery_point < self.active_segment().base {
            true => SyncNeed::Background,
            false => SyncNeed::None,
        })
    }

    /// How much there is to clean; nothing where `cleanup.policy` does not compact.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn dirt(&self, now: WallMs, tombstones: Tombstones) -> Result<Option<Dirt>, LogFault> {
        if !self.config.cleanup.compacts() {
            return Ok(None);
        }
        let from = self.cleanliness.upto.max(self.bounds.log_start);
        let first = self
            .segments
            .partition_point(|segment| segment.base <= from)
            .saturating_sub(1);
        let mut end = first;
        while self.may_be_cleaned(end, now)? {
            end += 1;
        }
        let size = |places: Range<usize>| self.segments[places].iter().map(|s| u64::from(s.size())).sum();
        let mut dirt = Dirt {
            dirty: from..self.segments[end].base.max(from),
            dirty_bytes: size(first..end),
            clean_bytes: size(0..first),
            overdue_ms: 0,
            due: None,
        };
        if let Some(oldest) = (first..end).find(|place| 0 < self.segments[*place].size()) {
            dirt.overdue_ms = self.overdue_ms(oldest, now)?;
        }
        dirt.due = if 0 < dirt.overdue_ms {
            Some(Due::Lag)
        } else if self.config.compaction.dirty_ppm_min < dirt.ratio_ppm() {
            Some(Due::Ratio)
        } else {
            let is_whole = from <= self.segments[end].base && 0 < dirt.clean_bytes + dirt.dirty_bytes;
            let may_go = tombstones == Tombstones::Expire && self.horizon().is_some_and(|at| at <= now);
            (is_whole && may_go).then_some(Due::Horizon)
        };
        Ok(Some(dirt))
    }

    fn horizon(&self) -> Option<WallMs> {
        match self.cleanliness.horizon {
            Horizon::At(horizon) => Some(horizon),
            Horizon::SetBefore(time) if self.bounds.log_start < self.cleanliness.upto => {
                Some(self.config.compaction.horizon_from(time))
            }
            Horizon::SetBefore(_) | Horizon::None => None,
        }
    }

    /// L-35. And it is durable: a power loss must not take a record for whose sake an older one went.
    fn may_be_cleaned(&self, place: usize, now: WallMs) -> Result<bool, LogFault> {
        let Some(next) = self.segments.get(place + 1) else {
            return Ok(false);
        };
        let decided = self.bounds.last_stable;
        #[cfg(feature = "mutants")]
        let decided = match crate::mutants::cleaned_past_watermark() {
            true => self.bounds.log_end,
            false => decided,
        };
        if decided.min(self.recovery_point) < next.base {
            return Ok(false);
        }
        let (segment, lag_ms) = (&self.segments[place], self.config.compaction.lag_min_ms);
        Ok(lag_ms == 0 || segment.size() == 0 || lag_ms <= age_ms(segment.last_time()?, now))
    }

    fn overdue_ms(&self, place: usize, now: WallMs) -> Result<u64, LogFault> {
        let segment = &self.segments[place];
        match self.config.compaction.lag_max_ms.filter(|_| 0 < segment.size()) {
            Some(lag_ms) => Ok(age_ms(segment.first_time()?, now).saturating_sub(lag_ms)),
            None => Ok(0),
        }
    }

    /// Hands out a cleaning if one is due and none is on its way. Until it is dropped, no segment is deleted.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn begin_cleaning(
        &mut self,
        now: WallMs,
        tombstones: Tombstones,
        limits: CleanerLimits,
    ) -> Result<Option<Cleaning>, LogFault> {
        self.settle_renames()?;
        let dirt = self.dirt(now, tombstones)?;
        let Some(dirt) = dirt.filter(|dirt| dirt.due.is_some() && !self.cleanliness.is_being_cleaned())
        else {
            return Ok(None);
        };
        let sources = self.segments.windows(2).map(|pair| Source {
            segment: pair[0].clone(),
            end: pair[1].base,
        });
        Ok(Some(Cleaning::new(Order {
            host: self.host.clone(),
            dir: self.dir.clone(),
            config: self.config.clone(),
            limits,
            now,
            tombstones,
            segments: self.segments.clone().into(),
            sources: sources
                .take_while(|source| source.end <= dirt.dirty.end)
                .collect(),
            dirty: dirt.dirty,
            producers: self.producers.last_words(self.bounds.high_watermark),
            epochs: self.epochs.clone(),
            wanted: self.cleanliness.wanted.clone(),
        })))
    }

    /// Takes note of a cleaning that is over, unless it was called off meanwhile.
    pub fn cleaned(&mut self, cleaning: &Wanted, cleaned: &Cleaned) {
        if self.cleanliness.wants(cleaning) {
            self.cleanliness.upto = cleaned.upto;
            self.cleanliness.horizon = cleaned.horizon.map_or(Horizon::None, Horizon::At);
        }
    }
}

fn age_ms(time: i64, now: WallMs) -> u64 {
    u64::try_from(now.0.saturating_sub(time)).unwrap_or(0)
}
