//! Which segments of a log are trusted, which are checked, and which are none of its own (L-16, L-17).

use std::path::Path;
use std::sync::Arc;

use super::check::SegmentRole;
use super::listing::{Indexes, Listing};
use super::report::{OpenReport, Opening, TailCut};
use crate::config::LogConfig;
use crate::epochs::{EpochChange, EpochHistory};
use crate::errors::LogFault;
use crate::files::{LogHost, file_name, remove_if_there, with_ending};
use crate::joints::JOINT;
use crate::segment::seals::Seals;
use crate::segment::{FileSizes, ReadAhead, ScanStop, Segment, find_end};
use ids::{LeaderEpoch, Offset};

/// A log that is being opened.
pub(super) struct Recovery<'a> {
    pub host: &'a LogHost,
    pub dir: &'a Path,
    pub config: &'a LogConfig,
    pub rebuild_epochs: bool,
    pub epochs: EpochHistory,
    pub seals: &'a Seals,
    /// Segments below the recovery point whose transaction index is rebuilt by the replay of producers.
    pub unsealed: Vec<Arc<Segment>>,
    pub segments: Vec<Arc<Segment>>,
    pub log_end: Offset,
    pub report: OpenReport,
}

impl Recovery<'_> {
    /// Loads all segments, checking those behind the recovery point and those that cannot be used otherwise. Returns the
    /// first offset that was checked, or the log end.
    pub(super) fn run(&mut self, listing: &Listing, opening: Opening) -> Result<Offset, LogFault> {
        self.report.set_aside.clone_from(&listing.set_aside);
        let bases: Vec<Offset> = listing.segments.keys().copied().collect();
        let from = opening
            .recover_from
            .map(|point| bases.partition_point(|base| *base <= point).saturating_sub(1));
        let mut checked_from = None;
        for (place, (base, (sizes, indexes))) in listing.segments.iter().enumerate() {
            let last = place + 1 == bases.len();
            let behind_point = from.is_some_and(|from| from <= place);
            // A gap alone is no damage: compaction leaves them, and so do tools.
            let is_cut_off = from.is_some_and(|from| from < place)
                && self.log_end < *base
                && listing.joints.contains(base);
            let may_be_foreign = match (sizes.log, indexes) {
                // Kafka has indexes beside the empty segment that it was about to write to.
                (0, Indexes::Present) => false,
                _ if is_cut_off => false,
                (0, Indexes::Missing) => true,
                _ if behind_point => from == Some(place) || *base != self.log_end,
                _ => last || *indexes == Indexes::Missing,
            };
            if may_be_foreign && let Some(end) = self.end_before_foreign(*base, *sizes, last)? {
                self.set_aside(*base)?;
                self.log_end = end;
                continue;
            }
            if behind_point && (*base < self.log_end || is_cut_off) {
                let why = format!("a segment at {base} where {} was expected", self.log_end);
                self.cut_after(&bases[place..], listing, 0, why)?;
                break;
            }
            if !behind_point && *indexes == Indexes::Present && self.trust(*base, *sizes, last)? {
                continue;
            }
            checked_from = checked_from.or(Some(*base));
            let trusted = opening.recover_from.filter(|_| *indexes == Indexes::Present);
            let role = match (last, behind_point) {
                (true, _) => SegmentRole::Active,
                (false, true) => SegmentRole::Unsynced,
                (false, false) => SegmentRole::Durable,
            };
            if let Some((removed, why)) = self.check(*base, *sizes, trusted, role)? {
                self.cut_after(&bases[place + 1..], listing, removed, why)?;
                break;
            }
        }
        self.settle_joints(listing, opening)?;
        let unsealed = self.unsealed.first().map(|segment| segment.base);
        Ok(checked_from
            .into_iter()
            .chain(unsealed)
            .min()
            .unwrap_or(self.log_end))
    }

    /// The notes of what is durable go, and those of segments that are gone. The others wait for the next sync, as before.
    fn settle_joints(&self, listing: &Listing, opening: Opening) -> Result<(), LogFault> {
        for base in &listing.joints {
            let is_durable = opening.recover_from.is_none_or(|point| *base <= point);
            if is_durable || self.segments.iter().all(|segment| segment.base != *base) {
                remove_if_there(&*self.host.disk, &self.dir.join(file_name(*base, JOINT)))?;
            }
        }
        Ok(())
    }

    /// Where the log ends, if a file has the name of a segment but cannot be one: no batch begins it, and the log does not
    /// end where its name says. Somebody put it there. Taken for a segment it would move the log end, and records would be
    /// cut off or offsets skipped.
    fn end_before_foreign(
        &self,
        base: Offset,
        sizes: FileSizes,
        last: bool,
    ) -> Result<Option<Offset>, LogFault> {
        let is_only = last && self.segments.is_empty();
        if is_only || self.config.cleanup.compacts() || self.begins_with_batch(base, sizes)? {
            return Ok(None);
        }
        match self.segments.last() {
            Some(previous) => Ok(find_end(previous)?.filter(|end| *end != base)),
            // The oldest one: what follows must not go because of it.
            None => Ok(Some(self.log_end)),
        }
    }

    fn begins_with_batch(&self, base: Offset, sizes: FileSizes) -> Result<bool, LogFault> {
        let segment = Segment::on_disk(&self.host.disk, self.dir, base, sizes);
        let mut scanner = segment.scan(0, sizes.log, ReadAhead::Little)?;
        match scanner.next_header() {
            Ok(found) => Ok(found.is_some_and(|found| base.0 <= found.header.base_offset)),
            Err(ScanStop::Bad { .. }) => Ok(false),
            Err(ScanStop::Fault(fault)) => Err(fault),
        }
    }

    /// Takes the name away from a file that is none of the log's, and deletes nothing.
    fn set_aside(&mut self, base: Offset) -> Result<(), LogFault> {
        for path in Segment::paths(self.dir, base) {
            let stray = with_ending(&path, ".stray");
            match self.host.disk.rename(&path, &stray) {
                Ok(()) => self.report.set_aside.push(stray),
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
                Err(e) => return Err(LogFault::io("rename", &path)(e)),
            }
        }
        Ok(())
    }

    /// Takes a segment as it is; false if it cannot be taken so.
    fn trust(&mut self, base: Offset, sizes: FileSizes, last: bool) -> Result<bool, LogFault> {
        let segment = Segment::on_disk(&self.host.disk, self.dir, base, sizes);
        if self.rebuild_epochs && self.scan_epochs(&segment)?.is_none() {
            return Ok(false);
        }
        if last {
            let Some(end) = find_end(&segment)? else {
                return Ok(false);
            };
            self.log_end = end.max(self.log_end);
        } else {
            self.log_end = base;
        }
        self.take_trusted(segment, sizes)?;
        Ok(true)
    }

    /// Its index of aborted transactions is taken too if it is known again. Else the replay that follows fills it.
    fn take_trusted(&mut self, segment: Segment, sizes: FileSizes) -> Result<(), LogFault> {
        let sealed = self.seals.get(&segment.base).copied().unwrap_or_default();
        if sealed.size_bytes == sizes.aborted && sealed == segment.aborted.seal()? {
            segment.aborted.release();
            self.segments.push(Arc::new(segment));
            return Ok(());
        }
        let sizes = FileSizes { aborted: 0, ..sizes };
        let segment = Arc::new(Segment::on_disk(&self.host.disk, self.dir, segment.base, sizes));
        self.report.rebuilt_aborted += 1;
        self.unsealed.push(Arc::clone(&segment));
        self.segments.push(segment);
        Ok(())
    }

    fn scan_epochs(&mut self, segment: &Segment) -> Result<Option<()>, LogFault> {
        let mut scanner = segment.scan(0, segment.size(), ReadAhead::Little)?;
        loop {
            match scanner.next_header() {
                Ok(Some(found)) => {
                    self.note_epoch(found.header.partition_leader_epoch, found.header.base_offset)
                }
                Ok(None) => return Ok(Some(())),
                Err(ScanStop::Bad { .. }) => return Ok(None),
                Err(ScanStop::Fault(fault)) => return Err(fault),
            }
        }
    }

    pub(super) fn note_epoch(&mut self, epoch: i32, start: i64) {
        let epoch = LeaderEpoch(epoch);
        if 0 <= epoch.0 && self.epochs.latest().is_none_or(|latest| latest < epoch) {
            // Only growing epochs are taken, so nothing that stands is contradicted (L-17).
            let _: EpochChange = self.epochs.assign(epoch, Offset(start));
        }
    }

    /// Deletes segments that follow damage, and reports what was lost.
    fn cut_after(
        &mut self,
        later: &[Offset],
        listing: &Listing,
        mut removed_bytes: u64,
        why: String,
    ) -> Result<(), LogFault> {
        // The newest goes first: a process that dies half-way leaves no hole.
        for base in later.iter().rev() {
            removed_bytes += u64::from(listing.segments[base].0.log);
            for path in Segment::paths(self.dir, *base) {
                remove_if_there(&*self.host.disk, &path)?;
            }
        }
        self.report.tail_cut = Some(TailCut {
            log_end: self.log_end,
            removed_bytes,
            why,
        });
        Ok(())
    }
}
