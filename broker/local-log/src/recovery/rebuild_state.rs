//! Rebuilds the log start offset, the leader epochs and the producer state from the recovered segments (L-19 to L-21).

use std::sync::Arc;

use host::WallMs;

use super::check::save_and_unload;
use super::segments::LogLoader;
use crate::errors::LogFault;
use crate::files::{file_name, remove_if_exists};
use crate::leader_epoch_cache::EpochChange;
use crate::log::{EpochCheckpointState, read_snapshot, write_epochs};
use crate::producer_state::{ProducerStateTable, replay_from};
use crate::segment::Segment;
use crate::segment_checkpoint::SegmentCheckpoint;
use ids::{LeaderEpoch, Offset};

impl LogLoader<'_> {
    /// Returns the log start offset. A log that ends below its start offset restarts there (L-19, L-20).
    pub(super) fn recover_log_start(&mut self) -> Result<Offset, LogFault> {
        let options = self.options;
        let never_written = self.segments.is_empty();
        if never_written || self.log_end < options.log_start {
            for segment in self.segments.drain(..) {
                for path in Segment::paths(self.dir, segment.base) {
                    remove_if_exists(&*self.host.disk, &path)?;
                }
            }
            let first = Segment::create(&self.host.disk, self.dir, options.log_start)?;
            self.segments.push(Arc::new(first));
            self.log_end = options.log_start;
            self.epochs.clear();
            self.stale_txn_indexes.clear();
        }
        // The records above the first segment's base offset are not yet known to be committed.
        let first = self.segments[0].base;
        Ok(options
            .log_start
            .max(self.config.lowest_log_start(first).min(first)))
    }

    /// Trims and writes the leader epochs. On a full disk the file is written with the next record, and the next
    /// startup repeats this.
    pub(super) fn recover_epochs(
        &mut self,
        log_start: Offset,
        stored: Option<LeaderEpoch>,
        listed: &SegmentCheckpoint,
    ) -> Result<EpochCheckpointState, LogFault> {
        let is_confirmed = listed
            .epochs_crc
            .is_some_and(|crc| crc == SegmentCheckpoint::crc_of(&self.epochs));
        let restored = self.restore_earlier_epochs(log_start)?;
        let end_change = self.epochs.remove_unwritten(self.log_end);
        let corrected = !is_confirmed && self.confirm_epochs(stored)? == EpochChange::Changed;
        let moved = self.start_epochs_before_gaps(stored)? == EpochChange::Changed;
        let start_change = self.epochs.truncate_from_start(log_start);
        let rebuilt = self.rebuild_epochs && !self.epochs.entries().is_empty();
        let is_trimmed = end_change == EpochChange::Changed || start_change == EpochChange::Changed;
        if rebuilt || restored || corrected || moved || is_trimmed {
            match write_epochs(&*self.host.disk, self.dir, &self.epochs) {
                Err(fault) if fault.is_retriable() => return Ok(EpochCheckpointState::Stale),
                written => {
                    written?;
                }
            }
        }
        Ok(EpochCheckpointState::Current)
    }

    /// Reads the epochs of the records below the first entry from their batches, and returns true if there were any.
    ///
    /// The epoch checkpoint is trimmed before a new log start offset is durable, so a crash can bring back records that
    /// have no entry. A leader would then not detect a follower that diverged there.
    fn restore_earlier_epochs(&mut self, log_start: Offset) -> Result<bool, LogFault> {
        let first_known = self
            .epochs
            .entries()
            .first()
            .map_or(self.log_end, |entry| entry.start);
        if first_known <= log_start {
            return Ok(false);
        }
        let known = std::mem::take(&mut self.epochs);
        for segment in self.segments.clone() {
            if segment.base < first_known {
                self.scan_epochs(&segment, first_known)?;
            }
        }
        for entry in known.entries() {
            self.assign_epoch(entry.epoch.0, entry.start.0);
        }
        Ok(self.epochs != known)
    }

    /// Adds to each gap the oldest transaction that is open before it.
    pub(super) fn find_open_txns_at_gaps(&mut self, snapshots: &[Offset]) -> Result<(), LogFault> {
        for gap in &mut self.gaps {
            let start = gap.offsets.start;
            let mut producers = ProducerStateTable::default();
            let mut from = self.segments[0].base;
            if start <= from {
                continue;
            }
            for offset in snapshots.iter().rev().filter(|offset| **offset <= start) {
                let path = self.dir.join(file_name(*offset, ".snapshot"));
                if let Some(loaded) = read_snapshot(&*self.host.disk, &path)? {
                    producers = loaded;
                    from = from.max(*offset);
                    break;
                }
            }
            let before = self.segments.partition_point(|segment| segment.base < start);
            match replay_from(&self.segments[..before], &mut producers, from, Offset(i64::MAX)) {
                // The log must still open. A read of the corrupt batch reports it.
                Ok(()) | Err(LogFault::Corrupt { .. }) => {}
                Err(fault) => return Err(fault),
            }
            gap.open_txn_start = producers.first_undecided_offset();
        }
        Ok(())
    }

    /// Loads the newest usable snapshot and replays the batches after it (L-21).
    pub(super) fn rebuild_producer_state(
        &self,
        snapshots: &[Offset],
        log_start: Offset,
        checked_from: Offset,
        now: WallMs,
    ) -> Result<(ProducerStateTable, Option<Offset>), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::producer_state_not_rebuilt() {
            return Ok((ProducerStateTable::default(), None));
        }
        let disk = &*self.host.disk;
        let mut usable: Vec<Offset> = Vec::new();
        for offset in snapshots {
            let newest_stray =
                self.segments.iter().all(|s| s.base != *offset) && *offset < checked_from.min(self.log_end);
            let superseded = newest_stray
                && snapshots
                    .iter()
                    .any(|other| offset < other && *other <= checked_from);
            if self.log_end < *offset || superseded {
                remove_if_exists(disk, &self.dir.join(file_name(*offset, ".snapshot")))?;
            } else if *offset <= checked_from && log_start.max(self.segments[0].base) <= *offset {
                usable.push(*offset);
            }
        }
        // The checked range is replayed too, to rebuild its transaction indexes.
        let mut producers = ProducerStateTable::default();
        let mut from = self.segments[0].base;
        let mut snapshot_offset = None;
        for offset in usable.iter().rev() {
            let path = self.dir.join(file_name(*offset, ".snapshot"));
            if let Some(loaded) = read_snapshot(disk, &path)? {
                producers = loaded;
                from = *offset;
                snapshot_offset = Some(*offset);
                break;
            }
            remove_if_exists(disk, &path)?;
        }
        // A replay cannot find missing batches and markers, but the snapshot after them has their effect. They need not be
        // a gap: they may have been listed as lost.
        for index in 1..self.segments.len() {
            let base = self.segments[index].base;
            if from < base
                && self.segments[index - 1].find_end_offset()? != Some(base)
                && let Some(loaded) = read_snapshot(disk, &self.dir.join(file_name(base, ".snapshot")))?
            {
                replay_from(&self.segments[..index], &mut producers, from, checked_from)?;
                producers = loaded;
                from = base;
                snapshot_offset = Some(base);
            }
        }
        producers.expire(now, self.config.producer_id_expiration_ms);
        replay_from(&self.segments, &mut producers, from, checked_from)?;
        for segment in &self.stale_txn_indexes {
            segment.txn_index.flush_and_sync()?;
            save_and_unload(segment)?;
        }
        Ok((producers, snapshot_offset))
    }
}
