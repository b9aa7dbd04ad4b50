//! Segment rolling: when the active segment ends and a new one starts (L-11 to L-15).

use std::sync::Arc;

use host::WallMs;

use super::active::{ActiveSegment, RollTimestamp};
use super::{DirState, Log};
use crate::errors::LogFault;
use crate::files::remove_if_exists;
use crate::roll_markers;
use crate::segment::{ReadAhead, Segment, none_if_corrupt};
use ids::Offset;

/// The result of checking for a roll before an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rolled {
    No,
    Yes,
}

impl Log {
    /// Rolls a new segment if the batches from `first` to `last` do not belong in the active one.
    pub(super) fn maybe_roll(
        &mut self,
        first: Offset,
        last: Offset,
        size: u32,
        max_timestamp: i64,
        now: WallMs,
    ) -> Result<Rolled, LogFault> {
        let segment = self.active_segment().clone();
        if first < segment.base {
            self.replace_empty_segment(first, now)?;
            return Ok(Rolled::Yes);
        }
        // A batch that is too large for any segment goes into an empty one.
        if segment.size() == 0 && segment.base == first {
            return Ok(Rolled::No);
        }
        let full = u64::from(self.config.segment_bytes) < u64::from(segment.size()) + u64::from(size);
        let offset_overflows = last.0 - segment.base.0 > i64::from(i32::MAX);
        if !(full
            || offset_overflows
            || self.indexes_full(&segment)
            || self.is_roll_time_reached(&segment, max_timestamp, now)?)
        {
            return Ok(Rolled::No);
        }
        self.roll(first, now)?;
        Ok(Rolled::Yes)
    }

    /// An append after a gap may fail after its roll. The next leader may then have records in that gap, which are below the
    /// base offset of the new segment.
    fn replace_empty_segment(&mut self, base: Offset, now: WallMs) -> Result<(), LogFault> {
        let created = Segment::create(&self.host.disk, &self.dir, base)?;
        let replaced = self.segments.pop().expect("a log must have an active segment");
        self.activate_segment(created, now);
        for path in Segment::paths(&self.dir, replaced.base) {
            remove_if_exists(&*self.host.disk, &path)?;
        }
        self.checkpoint_segments()
    }

    fn indexes_full(&self, segment: &Segment) -> bool {
        let limit = self.config.segment_index_bytes as usize;
        let indexes = segment.indexes();
        // One slot is reserved for the time index entry that is written on roll.
        indexes.offsets.count() >= limit / 8 || indexes.times.count() + 1 >= limit / 12
    }

    fn is_roll_time_reached(
        &mut self,
        segment: &Segment,
        max_timestamp: i64,
        now: WallMs,
    ) -> Result<bool, LogFault> {
        if segment.size() == 0 {
            return Ok(false);
        }
        if self.active.roll_timestamp == RollTimestamp::Unknown {
            let mut scanner = segment.scan(0, segment.size(), ReadAhead::Small)?;
            // A damaged first batch must not stop the appends.
            let first = none_if_corrupt(scanner.next_header())?;
            self.active.roll_timestamp = first.map_or(RollTimestamp::Empty, |f| {
                RollTimestamp::Record(f.header.max_timestamp)
            });
        }
        let age_ms = match self.active.roll_timestamp {
            RollTimestamp::Record(since) if since >= 0 => max_timestamp.saturating_sub(since),
            _ => now.0.saturating_sub(self.active.created.0),
        };
        let max_lag_ms = if self.config.cleanup.compacts() {
            self.config.compaction.max_lag_ms
        } else {
            None
        };
        let limit_ms = self.config.segment_ms.min(max_lag_ms.unwrap_or(u64::MAX));
        let limit_ms = limit_ms.saturating_sub(self.active.jitter_ms);
        Ok(i64::try_from(limit_ms).unwrap_or(i64::MAX) < age_ms)
    }

    /// Ends the active segment and starts a new one at `base`.
    pub(super) fn roll(&mut self, base: Offset, now: WallMs) -> Result<(), LogFault> {
        assert!(
            self.bounds.log_end <= base,
            "a new segment must not start below the log end offset"
        );
        if self.active.has_partial_write {
            self.remove_partial_write_durably()?;
        }
        let previous = self.active_segment().clone();
        previous.unload()?;
        self.take_producer_snapshot()?;
        self.checkpoint_txn_indexes()?;
        if self.recovery_point < base && base == self.bounds.log_end {
            roll_markers::create(&*self.host.disk, &self.dir, base)?;
        }
        self.create_segment(base, now)
    }

    /// A start trusts a closed segment below the recovery point, so a power loss must not restore such bytes at its end.
    fn remove_partial_write_durably(&mut self) -> Result<(), LogFault> {
        if self.needs_rewrite() {
            self.rewrite_unsynced()?;
        }
        let file = self.cut_active_segment()?;
        self.unsynced.handles.push(file);
        if let Some(job) = self.sync_job()? {
            self.finish_sync(job.run()?);
        }
        self.active.has_partial_write = false;
        Ok(())
    }

    /// Rolls a new segment so that the active one can be deleted. The old segment's indexes are not written. On a full
    /// disk, the producer snapshot is postponed until the log is closed.
    pub(super) fn roll_for_deletion(&mut self, now: WallMs) -> Result<(), LogFault> {
        match self.take_producer_snapshot() {
            Err(fault) if fault.is_retriable() => {}
            written => written?,
        }
        self.create_segment(self.bounds.log_end, now)
    }

    fn create_segment(&mut self, base: Offset, now: WallMs) -> Result<(), LogFault> {
        self.sync_earlier_truncation()?;
        let created = Segment::create(&self.host.disk, &self.dir, base)?;
        self.activate_segment(created, now);
        self.checkpoint_segments_after_roll()
    }

    fn activate_segment(&mut self, created: Segment, now: WallMs) {
        self.unsynced.dir_state = DirState::Changed;
        self.segments.push(Arc::new(created));
        self.active = ActiveSegment::new(&self.host, &self.config, RollTimestamp::Empty, now);
        self.publish_snapshot();
    }
}
