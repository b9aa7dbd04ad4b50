//! What follows from the segments that are left: where the log starts, its leader epochs and its producers (L-19 to L-21).

use std::sync::Arc;

use host::WallMs;

use super::check::save_and_unload;
use super::report::Opening;
use super::segments::Recovery;
use crate::epochs::EpochChange;
use crate::errors::LogFault;
use crate::files::{file_name, remove_if_there};
use crate::log::{EpochsFile, read_snapshot, write_epochs};
use crate::producers::{Producers, replay_from};
use crate::segment::Segment;
use ids::Offset;

impl Recovery<'_> {
    /// L-19, L-20: a log that ends before its own start begins anew there.
    pub(super) fn settle_log_start(&mut self, opening: Opening) -> Result<Offset, LogFault> {
        let never_written = self.segments.is_empty();
        if never_written || self.log_end < opening.log_start {
            for segment in self.segments.drain(..) {
                for path in Segment::paths(self.dir, segment.base) {
                    remove_if_there(&*self.host.disk, &path)?;
                }
            }
            let first = Segment::create(&self.host.disk, self.dir, opening.log_start)?;
            self.segments.push(Arc::new(first));
            self.log_end = opening.log_start;
            self.epochs.clear();
            self.unsealed.clear();
        }
        Ok(opening.log_start.max(self.segments[0].base))
    }

    /// Where a full disk has no room for the file, it is told with the next record, and the next start does this again.
    pub(super) fn settle_epochs(&mut self, log_start: Offset) -> Result<EpochsFile, LogFault> {
        // An epoch in which nothing was written goes, as in Kafka: whoever leads next decides anew (L-20).
        let ended = self.epochs.truncate_from_end(self.log_end);
        let begun = self.epochs.truncate_from_start(log_start);
        let rebuilt = self.rebuild_epochs && !self.epochs.entries().is_empty();
        if rebuilt || ended == EpochChange::Changed || begun == EpochChange::Changed {
            match write_epochs(&*self.host.disk, self.dir, &self.epochs) {
                Err(fault) if fault.passes() => return Ok(EpochsFile::Behind),
                written => drop(written?),
            }
        }
        Ok(EpochsFile::Current)
    }

    /// L-21: the newest snapshot that can be used, and what was written behind it.
    pub(super) fn producers(
        &self,
        snapshots: &[Offset],
        log_start: Offset,
        checked_from: Offset,
        now: WallMs,
    ) -> Result<(Producers, Option<Offset>), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::producer_state_not_rebuilt() {
            return Ok((Producers::default(), None));
        }
        let disk = &*self.host.disk;
        let mut usable: Vec<Offset> = Vec::new();
        for at in snapshots {
            let newest_stray =
                self.segments.iter().all(|s| s.base != *at) && *at < checked_from.min(self.log_end);
            let superseded =
                newest_stray && snapshots.iter().any(|other| at < other && *other <= checked_from);
            if self.log_end < *at || superseded {
                remove_if_there(disk, &self.dir.join(file_name(*at, ".snapshot")))?;
            } else if *at <= checked_from && log_start <= *at {
                usable.push(*at);
            }
        }
        // What was checked is replayed too, so that the indexes of aborted transactions are whole again.
        let (mut producers, mut from) = (Producers::default(), self.segments[0].base);
        let mut snapshot_at = None;
        for at in usable.iter().rev() {
            let path = self.dir.join(file_name(*at, ".snapshot"));
            if let Some(loaded) = read_snapshot(disk, &path)? {
                (producers, from) = (loaded, *at);
                snapshot_at = Some(*at);
                break;
            }
            remove_if_there(disk, &path)?;
        }
        producers.expire(now, self.config.producer_id_expiration_ms);
        replay_from(&self.segments, &mut producers, from, checked_from)?;
        for segment in &self.unsealed {
            segment.aborted.save()?;
            save_and_unload(segment)?;
        }
        Ok((producers, snapshot_at))
    }
}
