//! When a segment ends and the next one begins (L-11 to L-15).

use std::sync::Arc;

use host::WallMs;

use super::active::{Active, AgeFrom};
use super::{Log, Names};
use crate::errors::LogFault;
use crate::joints;
use crate::segment::{ReadAhead, Segment};
use ids::Offset;

/// Whether an append had to begin a new segment first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rolled {
    No,
    Yes,
}

impl Log {
    /// Begins a new segment if the batches from `first` to `last` do not belong into this one.
    pub(super) fn roll_if_due(
        &mut self,
        first: Offset,
        last: Offset,
        size: u32,
        max_timestamp: i64,
        now: WallMs,
    ) -> Result<Rolled, LogFault> {
        let segment = self.active_segment().clone();
        // A batch that is too large for any segment goes into an empty one.
        if segment.size() == 0 && segment.base == first {
            return Ok(Rolled::No);
        }
        let full = u64::from(self.config.segment_bytes) < u64::from(segment.size()) + u64::from(size);
        let wide = i64::from(i32::MAX) < last.0 - segment.base.0;
        if !(full || wide || self.indexes_full(&segment) || self.is_old(&segment, max_timestamp, now)?) {
            return Ok(Rolled::No);
        }
        self.roll(first, now)?;
        Ok(Rolled::Yes)
    }

    fn indexes_full(&self, segment: &Segment) -> bool {
        let limit = self.config.segment_index_bytes as usize;
        let lookups = segment.lookups();
        // One place is kept for the time entry that is written when the segment ends.
        limit / 8 <= lookups.offsets.count() || limit / 12 <= lookups.times.count() + 1
    }

    fn is_old(&mut self, segment: &Segment, max_timestamp: i64, now: WallMs) -> Result<bool, LogFault> {
        if segment.size() == 0 {
            return Ok(false);
        }
        if self.active.age_from == AgeFrom::Unknown {
            let mut scanner = segment.scan(0, segment.size(), ReadAhead::Little)?;
            let first = scanner.next_header().map_err(|stop| stop.into_fault())?;
            self.active.age_from = first.map_or(AgeFrom::Empty, |f| AgeFrom::Record(f.header.max_timestamp));
        }
        let age_ms = match self.active.age_from {
            AgeFrom::Record(since) if 0 <= since => max_timestamp.saturating_sub(since),
            _ => now.0.saturating_sub(self.active.created.0),
        };
        let lag_max_ms = self
            .config
            .compaction
            .lag_max_ms
            .filter(|_| self.config.cleanup.compacts());
        let limit_ms = self.config.segment_ms.min(lag_max_ms.unwrap_or(u64::MAX));
        let limit_ms = limit_ms.saturating_sub(self.active.jitter_ms);
        Ok(i64::try_from(limit_ms).unwrap_or(i64::MAX) < age_ms)
    }

    /// Ends the active segment and begins one at `base`.
    pub(super) fn roll(&mut self, base: Offset, now: WallMs) -> Result<(), LogFault> {
        let ending = self.active_segment().clone();
        ending.unload()?;
        self.snapshot_producers()?;
        self.seal_aborted()?;
        if self.recovery_point < base && base == self.bounds.log_end {
            joints::note(&*self.host.disk, &self.dir, base)?;
        }
        self.begin_segment(base, now)
    }

    /// Begins a segment behind one that is about to be deleted. That one needs no index any more; and where there is no room to
    /// write the producers down, that is done when the log is closed.
    pub(super) fn leave_segment(&mut self, now: WallMs) -> Result<(), LogFault> {
        match self.snapshot_producers() {
            Err(fault) if fault.passes() => {}
            written => written?,
        }
        self.begin_segment(self.bounds.log_end, now)
    }

    fn begin_segment(&mut self, base: Offset, now: WallMs) -> Result<(), LogFault> {
        let begun = Segment::create(&self.host.disk, &self.dir, base)?;
        self.unsynced.names = Names::Changed;
        self.segments.push(Arc::new(begun));
        self.active = Active::new(&self.host, &self.config, AgeFrom::Empty, now);
        self.publish_now();
        Ok(())
    }
}
