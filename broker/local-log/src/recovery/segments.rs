//! Decides which segments of a log are trusted, which are checked, and which are stray files (L-16, L-17).

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use super::listing::{DirListing, IndexPresence};
use super::report::{OpenOptions, OpenReport, TruncatedTail};
use crate::config::LogConfig;
use crate::errors::LogFault;
use crate::files::{LogHost, file_name, remove_if_exists, with_suffix};
use crate::leader_epoch_cache::{EpochChange, LeaderEpochCache};
use crate::roll_markers::ROLL_MARKER;
use crate::segment::txn_index_checkpoint::TxnIndexChecksums;
use crate::segment::{FileSizes, ReadAhead, ScanError, Segment};
use crate::segment_checkpoint::Gap;
use crate::truncated::TruncatedFile;
use host::WallMs;
use ids::{LeaderEpoch, Offset};

/// A log that is being opened.
pub(super) struct LogLoader<'a> {
    pub host: &'a LogHost,
    pub dir: &'a Path,
    pub config: &'a LogConfig,
    pub rebuild_epochs: bool,
    pub epochs: LeaderEpochCache,
    pub txn_checksums: &'a TxnIndexChecksums,
    /// Segments below the recovery point whose transaction index is rebuilt by the replay of producers.
    pub stale_txn_indexes: Vec<Arc<Segment>>,
    pub segments: Vec<Arc<Segment>>,
    pub log_end: Offset,
    pub gaps: Vec<Gap>,
    /// The base offsets of segments that are gone, empty or set aside, although their indexes show that they had records.
    pub missing_segments: BTreeSet<Offset>,
    pub options: OpenOptions,
    pub report: OpenReport,
    pub now: WallMs,
}

/// The position of a segment in its log, which determines how later startups treat it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SegmentRole {
    /// Below the recovery point. Later starts trust its indexes, so a rebuild must never leave them incomplete.
    Durable,
    /// It contains the recovery point or follows it. Every start checks it until the log is synced.
    Unsynced,
    /// The last segment. Every start after an unclean shutdown checks it.
    Active,
}

/// A segment file that recovery has not looked into yet.
struct Candidate {
    base: Offset,
    sizes: FileSizes,
    indexes: IndexPresence,
    /// Its position relative to the segment that contains the recovery point. `Less` after a clean shutdown.
    position: Ordering,
    is_last: bool,
    /// A power loss destroyed records between the previous segment and this one.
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

    fn has_index_entries(&self) -> bool {
        self.sizes.index > 0 || self.sizes.time_index > 0
    }

    /// Returns true if the file needs a closer look before it counts as a segment of a log that ends at `log_end` so far.
    fn may_be_foreign(&self, log_end: Offset) -> bool {
        match (self.sizes.log, self.indexes, self.position) {
            // Kafka has indexes beside the empty segment that it was about to write to.
            (0, IndexPresence::Present, _) => false,
            _ if self.follows_lost_records => false,
            (0, IndexPresence::Missing, _) | (_, _, Ordering::Equal) => true,
            (_, _, Ordering::Greater) => self.base != log_end,
            (_, indexes, Ordering::Less) => self.is_last || indexes == IndexPresence::Missing,
        }
    }
}

impl LogLoader<'_> {
    /// Loads all segments, checking those above the recovery point and those that are otherwise unusable. Returns the
    /// first checked offset, or the log end offset.
    pub(super) fn load_segments(&mut self, listing: &DirListing) -> Result<Offset, LogFault> {
        let options = self.options;
        self.report.stray_files.clone_from(&listing.stray_files);
        let bases: Vec<Offset> = listing.segments.keys().copied().collect();
        let unsynced_from = options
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
                // A gap alone is not damage: compaction and external tools leave gaps.
                follows_lost_records: position.is_gt()
                    && self.log_end < base
                    && listing.roll_markers.contains(&base),
            };
            if sizes.log == 0 && candidate.role() == SegmentRole::Durable && candidate.has_index_entries() {
                self.missing_segments.insert(base);
            }
            if self.set_aside_if_foreign(&candidate)? || self.trust_if_durable(&candidate)? {
                continue;
            }
            if candidate.position.is_ge() && (base < self.log_end || candidate.follows_lost_records) {
                let reason = format!(
                    "a segment starts at offset {base}, but offset {} was expected",
                    self.log_end
                );
                self.truncate_segments(&bases[index..], listing, 0, reason)?;
                break;
            }
            checked_from = checked_from.or(Some(base));
            let trusted = if indexes == IndexPresence::Present {
                options.recover_from
            } else {
                None
            };
            let next_base = bases.get(index + 1).copied();
            if let Some((removed, reason)) =
                self.recover_segment(base, sizes, trusted, candidate.role(), next_base)?
            {
                self.truncate_segments(&bases[index + 1..], listing, removed, reason)?;
                break;
            }
        }
        self.remove_stale_roll_markers(listing, options)?;
        let first_stale = self.stale_txn_indexes.first().map(|segment| segment.base);
        Ok(checked_from
            .into_iter()
            .chain(first_stale)
            .min()
            .unwrap_or(self.log_end))
    }

    /// Renames a file that has the name of a segment but cannot be one. Returns true if it did.
    fn set_aside_if_foreign(&mut self, candidate: &Candidate) -> Result<bool, LogFault> {
        if !candidate.may_be_foreign(self.log_end) {
            return Ok(false);
        }
        let Some(end) = self.end_before_stray(candidate.base, candidate.sizes, candidate.is_last)? else {
            return Ok(false);
        };
        self.rename_to_stray(candidate.base)?;
        if candidate.has_index_entries() {
            self.missing_segments.insert(candidate.base);
        }
        self.log_end = end;
        Ok(true)
    }

    /// Loads a segment below the recovery point without checking its batches. Returns true if it did.
    fn trust_if_durable(&mut self, candidate: &Candidate) -> Result<bool, LogFault> {
        let is_durable = candidate.position.is_lt() && candidate.indexes == IndexPresence::Present;
        Ok(is_durable && self.try_load_trusted(candidate.base, candidate.sizes, candidate.is_last)?)
    }

    /// Removes the roll markers of durable and of deleted segments. The others stay until the next sync.
    fn remove_stale_roll_markers(&self, listing: &DirListing, options: OpenOptions) -> Result<(), LogFault> {
        for base in &listing.roll_markers {
            let is_durable = options.recover_from.is_none_or(|point| *base <= point);
            if is_durable || self.segments.iter().all(|segment| segment.base != *base) {
                remove_if_exists(&*self.host.disk, &self.dir.join(file_name(*base, ROLL_MARKER)))?;
            }
        }
        Ok(())
    }

    /// Returns the real log end offset if a file is named like a segment but cannot be one: it does not start with a
    /// batch, and the log does not end at its base offset. Such a file came from outside. As a segment it would move
    /// the log end offset, which would truncate records or skip offsets.
    fn end_before_stray(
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
            Some(previous) => Ok(previous.find_end_offset()?.filter(|end| *end != base)),
            // The file is the oldest, and the segments after it must not be deleted because of it.
            None => Ok(Some(self.log_end)),
        }
    }

    fn begins_with_batch(&self, base: Offset, sizes: FileSizes) -> Result<bool, LogFault> {
        let segment = Segment::on_disk(&self.host.disk, self.dir, base, sizes);
        let mut scanner = segment.scan(0, sizes.log, ReadAhead::Small)?;
        match scanner.next_header() {
            Ok(found) => Ok(found.is_some_and(|found| base.0 <= found.header.base_offset)),
            Err(ScanError::Corrupt { .. }) => Ok(false),
            Err(ScanError::Fault(fault)) => Err(fault),
        }
    }

    /// Renames the files of a stray segment. Nothing is deleted.
    fn rename_to_stray(&mut self, base: Offset) -> Result<(), LogFault> {
        for path in Segment::paths(self.dir, base) {
            let stray = with_suffix(&path, ".stray");
            match self.host.disk.rename(&path, &stray) {
                Ok(()) => self.report.stray_files.push(stray),
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
                Err(e) => return Err(LogFault::io("rename", &path)(e)),
            }
        }
        Ok(())
    }

    /// Loads a segment without checking it. Returns false if it needs recovery.
    fn try_load_trusted(&mut self, base: Offset, sizes: FileSizes, last: bool) -> Result<bool, LogFault> {
        let segment = Segment::on_disk(&self.host.disk, self.dir, base, sizes);
        if self.rebuild_epochs && self.scan_epochs(&segment, Offset(i64::MAX))?.is_none() {
            return Ok(false);
        }
        if last {
            let Some(end) = segment.find_end_offset()? else {
                return Ok(false);
            };
            if self
                .options
                .closed_end
                .is_some_and(|closed_end| closed_end != end)
            {
                return Ok(false);
            }
            self.log_end = end.max(self.log_end);
        } else {
            self.log_end = base;
        }
        self.add_trusted(segment, sizes)?;
        Ok(true)
    }

    /// Adds a trusted segment. Its transaction index is kept if its checksum matches; otherwise the replay that follows
    /// rebuilds it.
    fn add_trusted(&mut self, segment: Segment, sizes: FileSizes) -> Result<(), LogFault> {
        let checksum = self.txn_checksums.get(&segment.base).copied().unwrap_or_default();
        if checksum.size_bytes == sizes.txn_index && checksum == segment.txn_index.checksum()? {
            segment.txn_index.release();
            self.segments.push(Arc::new(segment));
            return Ok(());
        }
        let sizes = FileSizes {
            txn_index: 0,
            ..sizes
        };
        let segment = Arc::new(Segment::on_disk(&self.host.disk, self.dir, segment.base, sizes));
        self.report.rebuilt_txn_indexes += 1;
        self.stale_txn_indexes.push(Arc::clone(&segment));
        self.segments.push(segment);
        Ok(())
    }

    /// Assigns the epochs of the batches that start below `end`. Returns `None` if the segment is corrupt.
    pub(super) fn scan_epochs(&mut self, segment: &Segment, end: Offset) -> Result<Option<()>, LogFault> {
        let mut scanner = segment.scan(0, segment.size(), ReadAhead::Small)?;
        loop {
            match scanner.next_header() {
                Ok(Some(found)) if found.header.base_offset < end.0 => {
                    self.assign_epoch(found.header.partition_leader_epoch, found.header.base_offset)
                }
                Ok(_) => return Ok(Some(())),
                Err(ScanError::Corrupt { .. }) => return Ok(None),
                Err(ScanError::Fault(fault)) => return Err(fault),
            }
        }
    }

    pub(super) fn assign_epoch(&mut self, epoch: i32, start: i64) {
        let epoch = LeaderEpoch(epoch);
        if epoch.0 >= 0 && self.epochs.latest().is_none_or(|latest| latest < epoch) {
            // Only newer epochs are assigned, so no existing entry is removed (L-17).
            let _: EpochChange = self.epochs.assign(epoch, Offset(start));
        }
    }

    /// Removes the segments after a damaged one from the log, and reports what was lost. Their batches may be intact and
    /// committed, so the files are renamed and kept.
    fn truncate_segments(
        &mut self,
        later: &[Offset],
        listing: &DirListing,
        mut removed_bytes: u64,
        reason: String,
    ) -> Result<(), LogFault> {
        // Remove the newest segment first, so that a crash midway leaves no gap.
        for base in later.iter().rev() {
            let size_bytes = listing.segments[base].0.log;
            removed_bytes += u64::from(size_bytes);
            if size_bytes > 0 {
                self.keep_segment(*base)?;
            }
            for path in Segment::paths(self.dir, *base) {
                remove_if_exists(&*self.host.disk, &path)?;
            }
        }
        self.report.truncated_tail = Some(TruncatedTail {
            log_end: self.log_end,
            removed_bytes,
            reason,
        });
        Ok(())
    }

    fn keep_segment(&mut self, base: Offset) -> Result<(), LogFault> {
        let path = self.dir.join(file_name(base, ".log"));
        let kept = TruncatedFile::path_for(self.dir, base, self.now);
        match self
            .host
            .disk
            .rename(&path, &kept)
            .map_err(LogFault::io("rename", &path))
        {
            Ok(()) => self.report.truncated_files.push(kept),
            // A new name needs space, and the log must open on a full disk too.
            Err(fault) if fault.is_retriable() => {}
            Err(fault) => return Err(fault),
        }
        Ok(())
    }
}
