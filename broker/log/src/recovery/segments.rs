//! Which segments of a log are trusted, which are checked, and which are none of its own (L-16, L-17).

use std::cmp::Ordering;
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

/// A segment file that recovery has not looked into yet.
struct Candidate {
    base: Offset,
    sizes: FileSizes,
    indexes: Indexes,
    /// Its position relative to the segment that contains the recovery point. `Less` after a clean shutdown.
    position: Ordering,
    is_last: bool,
    /// A power loss took records between the previous segment and this one.
    follows_lost_records: bool,
}

impl Candidate {
    fn role(&self) -> SegmentRole {
        match (self.is_last, self.position) {
            (true, _) => SegmentRole::Active,
            (false, Ordering::Less) => SegmentRole::Durable,
            (false, _) => SegmentRole::Unsynced,
        }
    }

    /// Returns true if the file needs a closer look before it counts as a segment of a log that ends at `log_end` so far.
    fn may_be_foreign(&self, log_end: Offset) -> bool {
        match (self.sizes.log, self.indexes, self.position) {
            // Kafka has indexes beside the empty segment that it was about to write to.
            (0, Indexes::Present, _) => false,
            _ if self.follows_lost_records => false,
            (0, Indexes::Missing, _) | (_, _, Ordering::Equal) => true,
            (_, _, Ordering::Greater) => self.base != log_end,
            (_, indexes, Ordering::Less) => self.is_last || indexes == Indexes::Missing,
        }
    }
}

impl Recovery<'_> {
    /// Loads all segments, checking those behind the recovery point and those that cannot be used otherwise. Returns the
    /// first offset that was checked, or the log end.
    pub(super) fn run(&mut self, listing: &Listing, opening: Opening) -> Result<Offset, LogFault> {
        self.report.set_aside.clone_from(&listing.set_aside);
        let bases: Vec<Offset> = listing.segments.keys().copied().collect();
        let unsynced_from = opening
            .recover_from
            .map(|point| bases.partition_point(|base| *base <= point).saturating_sub(1));
        let mut checked_from = None;
        for (index, (&base, &(sizes, indexes))) in listing.segments.iter().enumerate() {
            let position = unsynced_from.map_or(Ordering::Less, |from| index.cmp(&from));
            let candidate = Candidate {
                base,
                sizes,
                indexes,
                position,
                is_last: index + 1 == bases.len(),
                // A gap alone is no damage: compaction leaves them, and so do tools.
                follows_lost_records: position.is_gt()
                    && self.log_end < base
                    && listing.joints.contains(&base),
            };
            if self.set_aside_if_foreign(&candidate)? || self.trust_if_durable(&candidate)? {
                continue;
            }
            if candidate.position.is_ge() && (base < self.log_end || candidate.follows_lost_records) {
                let why = format!("a segment at {base} where {} was expected", self.log_end);
                self.cut_after(&bases[index..], listing, 0, why)?;
                break;
            }
            checked_from = checked_from.or(Some(base));
            let trusted = opening.recover_from.filter(|_| indexes == Indexes::Present);
            if let Some((removed, why)) = self.check(base, sizes, trusted, candidate.role())? {
                self.cut_after(&bases[index + 1..], listing, removed, why)?;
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

    /// Renames a file that has the name of a segment but cannot be one. Returns true if it did.
    fn set_aside_if_foreign(&mut self, candidate: &Candidate) -> Result<bool, LogFault> {
        if !candidate.may_be_foreign(self.log_end) {
            return Ok(false);
        }
        let Some(end) = self.end_before_foreign(candidate.base, candidate.sizes, candidate.is_last)? else {
            return Ok(false);
        };
        self.set_aside(candidate.base)?;
        self.log_end = end;
        Ok(true)
    }

    /// Loads a segment below the recovery point without checking its batches. Returns true if it did.
    fn trust_if_durable(&mut self, candidate: &Candidate) -> Result<bool, LogFault> {
        let is_durable = candidate.position.is_lt() && candidate.indexes == Indexes::Present;
        Ok(is_durable && self.trust(candidate.base, candidate.sizes, candidate.is_last)?)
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
