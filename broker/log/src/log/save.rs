//! Writing again what may never have reached the disk.
//!
//! A sync that fails tells so once. The kernel then calls the pages clean: they are read as if nothing had happened, every later
//! sync succeeds, and a loss of power takes them. Nobody can tell such pages from others. So whoever cannot vouch for every sync
//! since the recovery point, as a process that starts after one that did not end in order, writes everything behind that point
//! again, in place, from what it reads and checks, before anybody relies on it.
//!
//! Must not: hold more than a piece of a segment in memory.

use std::sync::Arc;

use super::{Identity, Log, SmallFiles};
use crate::errors::LogFault;
use crate::segment::{ReadAhead, ScanStop, Segment};
use ids::Offset;

/// So much is written at a time. No page of Linux is larger, and all lie at multiples of their size.
const PIECE_BYTES: u64 = 2 << 20;

impl Log {
    /// Whether a sync of this log failed: what was written since the recovery point may not be on the disk, whatever later
    /// syncs say. Only [`Log::save_again`] ends that, or the next start.
    pub fn is_in_doubt(&self) -> bool {
        self.syncs.has_failed()
    }

    /// Makes everything durable after a sync that failed: writes it again and syncs it. For one that failed because something
    /// ran out, which comes back.
    ///
    /// # Errors
    /// The disk's; the log then is in doubt as before. `Damaged` where the pages are gone: the next start cuts there.
    pub fn save_again(&mut self) -> Result<(), LogFault> {
        // Of what syncs say that are on their way nothing counts any more.
        self.timeline += 1;
        self.small_files = SmallFiles::InDoubt;
        for segment in &self.segments[self.first_unsynced()..] {
            segment.write_indexes_again()?;
        }
        self.save_records()?;
        self.syncs = Arc::new(self.syncs.after_rewrite());
        let saved = self.sync_job().and_then(|job| match job {
            Some(job) => job.run().map(|synced| self.synced(synced)),
            None => Ok(()),
        });
        if saved.is_err() {
            self.syncs.fail();
        }
        saved
    }

    /// Makes safe what a start found, before anybody sees it, unless it follows an orderly stop: then there is no point to
    /// recover from. Where nothing lies behind that point, nothing is written: there may be ten thousand such logs.
    pub(crate) fn save_recovered(
        &mut self,
        from: Option<Offset>,
        tail_was_cut: bool,
    ) -> Result<(), LogFault> {
        let is_checked = from.is_some_and(|from| tail_was_cut || from < self.bounds.log_end);
        if is_checked || (from.is_some() && self.identity == Identity::Written) {
            self.small_files = SmallFiles::InDoubt;
        }
        if is_checked {
            self.save_records()?;
        }
        self.segments.iter().for_each(|segment| segment.release());
        Ok(())
    }

    /// Writes the records behind the recovery point again, and syncs them. The recovery point stays: the small files and the
    /// indexes follow with the next sync job, and a start before that makes them again.
    pub(crate) fn save_records(&mut self) -> Result<(), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::unsynced_trusted_after_restart() {
            return Ok(());
        }
        for segment in &self.segments[self.first_unsynced()..] {
            // A handle from before may have been told of a failure already, or not yet.
            segment.log.release();
            write_again(segment, self.recovery_point)?;
        }
        self.host
            .disk
            .sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))
    }

    /// The place of the oldest segment that may have something behind the recovery point.
    pub(super) fn first_unsynced(&self) -> usize {
        let begun = self
            .segments
            .partition_point(|segment| segment.base <= self.recovery_point);
        begun.saturating_sub(1)
    }
}

/// Only a page that was forgotten is written as a new one: ext4 has no place on the disk for one that it failed to write, and
/// writes it to nowhere, without a word. So each piece is taken into memory first.
fn write_again(segment: &Segment, from: Offset) -> Result<(), LogFault> {
    let first = segment.find(from, segment.size()).map_err(ScanStop::into_fault)?;
    let (file, path, size) = (segment.log.get()?, segment.log.path(), u64::from(segment.size()));
    let mut at = first.map_or(size, |batch| {
        u64::from(batch.position) / PIECE_BYTES * PIECE_BYTES
    });
    let mut piece = Vec::new();
    while at < size {
        piece.resize(PIECE_BYTES.min(size - at) as usize, 0);
        file.read_exact_at(&mut piece, at)
            .map_err(LogFault::io("read", path))?;
        file.evict_page_cache(at, PIECE_BYTES)
            .and_then(|()| file.write_at(&piece, at))
            .map_err(LogFault::io("write again", path))?;
        at += piece.len() as u64;
    }
    file.sync_data().map_err(LogFault::io("sync", path))?;
    match first {
        Some(first) => check(segment, first.position),
        None => Ok(()),
    }
}

/// What was written again may have been read from the disk since it was checked.
fn check(segment: &Segment, from: u32) -> Result<(), LogFault> {
    let mut scanner = segment.scan(from, segment.size(), ReadAhead::Much)?;
    while let Some((position, batch)) = scanner.next_batch().map_err(ScanStop::into_fault)? {
        batch.check().map_err(|e| LogFault::Damaged {
            path: segment.log.path().to_owned(),
            position,
            what: e.to_string(),
        })?;
    }
    Ok(())
}
