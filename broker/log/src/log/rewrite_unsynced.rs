//! Writing again what may never have reached the disk.
//!
//! A sync that fails tells so once. The kernel then calls the pages clean: they are read as if nothing had happened, every later
//! sync succeeds, and a loss of power takes them. Nobody can tell such pages from others. So whoever cannot vouch for every sync
//! since the recovery point, as a process that starts after one that did not end in order, writes everything behind that point
//! again, in place, from what it reads and checks, before anybody relies on it.
//!
//! Must not: hold more than a piece of a segment in memory.

use std::sync::Arc;

use super::{IdentityState, Log, SidecarState};
use crate::errors::LogFault;
use crate::segment::{ReadAhead, ScanError, Segment};
use ids::Offset;

/// So much is written at a time. No page of Linux is larger, and all lie at multiples of their size.
const CHUNK_BYTES: u64 = 2 << 20;

impl Log {
    /// Whether a sync of this log failed: what was written since the recovery point may not be on the disk, whatever later
    /// syncs say. Only [`Log::rewrite_unsynced`] ends that, or the next start.
    pub fn needs_rewrite(&self) -> bool {
        self.sync_state.has_failed()
    }

    /// Makes everything durable after a sync that failed: writes it again and syncs it. For one that failed because something
    /// ran out, which comes back.
    ///
    /// # Errors
    /// The disk's; the log then is in doubt as before. `Corrupt` where the pages are gone: the next start cuts there.
    pub fn rewrite_unsynced(&mut self) -> Result<(), LogFault> {
        // Of what syncs say that are on their way nothing counts any more.
        self.generation += 1;
        self.sidecar_state = SidecarState::NeedsRewrite;
        for segment in &self.segments[self.first_unsynced()..] {
            segment.rewrite_indexes()?;
        }
        self.rewrite_records()?;
        self.sync_state = Arc::new(self.sync_state.after_rewrite());
        let result = self.sync_job().and_then(|job| match job {
            Some(job) => job.run().map(|synced| self.finish_sync(synced)),
            None => Ok(()),
        });
        if result.is_err() {
            self.sync_state.mark_failed();
        }
        result
    }

    /// Makes safe what a start found, before anybody sees it, unless it follows an orderly stop: then there is no point to
    /// recover from. Where nothing lies behind that point, nothing is written: there may be ten thousand such logs.
    pub(crate) fn rewrite_recovered(
        &mut self,
        from: Option<Offset>,
        tail_truncated: bool,
    ) -> Result<(), LogFault> {
        let is_checked = from.is_some_and(|from| tail_truncated || from < self.bounds.log_end);
        if is_checked || (from.is_some() && self.identity_state == IdentityState::Written) {
            self.sidecar_state = SidecarState::NeedsRewrite;
        }
        if is_checked {
            self.rewrite_records()?;
        }
        self.segments.iter().for_each(|segment| segment.release());
        Ok(())
    }

    /// Writes the records behind the recovery point again, and syncs them. The recovery point stays: the small files and the
    /// indexes follow with the next sync job, and a start before that makes them again.
    pub(crate) fn rewrite_records(&mut self) -> Result<(), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::unsynced_trusted_after_restart() {
            return Ok(());
        }
        for segment in &self.segments[self.first_unsynced()..] {
            // A handle from before may have been told of a failure already, or not yet.
            segment.log.release();
            rewrite_segment(segment, self.recovery_point)?;
        }
        self.host
            .disk
            .sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))
    }

    /// The place of the oldest segment that may have something behind the recovery point.
    pub(super) fn first_unsynced(&self) -> usize {
        let count = self
            .segments
            .partition_point(|segment| segment.base <= self.recovery_point);
        count.saturating_sub(1)
    }
}

/// Only a page that was forgotten is written as a new one: ext4 has no place on the disk for one that it failed to write, and
/// writes it to nowhere, without a word. So each piece is taken into memory first.
fn rewrite_segment(segment: &Segment, from: Offset) -> Result<(), LogFault> {
    let first = segment
        .find(from, segment.size())
        .map_err(ScanError::into_fault)?;
    let (file, path, size) = (segment.log.get()?, segment.log.path(), u64::from(segment.size()));
    let mut position = first.map_or(size, |batch| {
        u64::from(batch.position) / CHUNK_BYTES * CHUNK_BYTES
    });
    let mut chunk = Vec::new();
    while position < size {
        chunk.resize(CHUNK_BYTES.min(size - position) as usize, 0);
        file.read_exact_at(&mut chunk, position)
            .map_err(LogFault::io("read", path))?;
        file.evict_page_cache(position, CHUNK_BYTES)
            .and_then(|()| file.write_at(&chunk, position))
            .map_err(LogFault::io("rewrite", path))?;
        position += chunk.len() as u64;
    }
    file.sync_data().map_err(LogFault::io("sync", path))?;
    match first {
        Some(first) => verify_checksums(segment, first.position),
        None => Ok(()),
    }
}

/// What was written again may have been read from the disk since it was checked.
fn verify_checksums(segment: &Segment, from: u32) -> Result<(), LogFault> {
    let mut scanner = segment.scan(from, segment.size(), ReadAhead::Large)?;
    while let Some((position, batch)) = scanner.next_batch().map_err(ScanError::into_fault)? {
        batch.check().map_err(|e| LogFault::Corrupt {
            path: segment.log.path().to_owned(),
            position,
            reason: e.to_string(),
        })?;
    }
    Ok(())
}
