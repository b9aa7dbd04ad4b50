//! Rewrites data that may never have reached the disk.
//!
//! A failed sync reports its error only once. The kernel then marks the pages clean: reads return them, every later
//! sync succeeds, and a power loss discards them. Such pages cannot be told from others. So whenever a sync since the
//! recovery point may have failed, as after an unclean shutdown, the log reads and verifies everything above the
//! recovery point and rewrites it in place before anything relies on it.
//!
//! This module must not hold more than one chunk of a segment in memory.

use std::ops::Range;
use std::sync::Arc;

use super::{IdentityState, Log, SidecarState};
use crate::errors::LogFault;
use crate::files::PAGE_BYTES_MAX;
use crate::segment::{DamagedRange, ReadAhead, ScanError, Segment};
use ids::Offset;

/// The size of each write, which covers whole pages.
const CHUNK_BYTES: u64 = PAGE_BYTES_MAX as u64;

impl Log {
    /// Returns true if a sync of this log has failed. Data above the recovery point may then be missing from the disk,
    /// even if later syncs succeed. Only [`Log::rewrite_unsynced`] or a restart clears this state.
    pub fn needs_rewrite(&self) -> bool {
        self.sync_state.has_failed()
    }

    /// Rewrites and syncs all unsynced data after a failed sync. Use it when the sync failed because a resource ran out
    /// temporarily.
    ///
    /// # Errors
    /// I/O errors, after which the log still needs a rewrite. `Corrupt` if the pages are lost; the next startup
    /// restores them from the journal, or truncates the log there.
    pub fn rewrite_unsynced(&mut self) -> Result<(), LogFault> {
        // Invalidate the results of in-flight syncs.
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

    /// Rewrites recovered data before any reader sees it. `from` is `None` after a clean shutdown, which needs no
    /// rewrite. Nothing is written if there is no data above the recovery point, because there may be ten thousand such
    /// logs.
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
        self.may_have_unsynced_truncation = from.is_some() && !is_checked;
        self.segments.iter().for_each(|segment| segment.release());
        Ok(())
    }

    /// Rewrites and syncs the records above the recovery point. The recovery point does not move: the next sync job
    /// covers the indexes and sidecar files, and a restart before then rebuilds them.
    pub(crate) fn rewrite_records(&mut self) -> Result<(), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::unsynced_trusted_after_restart() {
            return Ok(());
        }
        for segment in &self.segments[self.first_unsynced()..] {
            // An old handle may or may not have seen the sync error already, so use a new one.
            segment.log.release();
            // No producer waits for committed records, and their repair needs this sync first.
            let mut damaged = segment.damage().map_or(Vec::new(), |damage| damage.ranges);
            damaged.retain(|range| {
                range.offsets.end <= self.bounds.high_watermark && !self.depends_on_journal(&range.offsets)
            });
            rewrite_segment(segment, self.recovery_point, &damaged)?;
        }
        self.host
            .disk
            .sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))
    }

    /// Returns true if some of these records are durable only in the journal, which a successful sync would release.
    fn depends_on_journal(&self, offsets: &Range<Offset>) -> bool {
        let durable_end = offsets.end.min(self.synced_end());
        let marker = self.journal.marker();
        offsets.start < durable_end && marker.is_some_and(|marker| !marker.is_synced_to(durable_end))
    }

    /// Returns the index of the oldest segment that may have data above the recovery point.
    pub(super) fn first_unsynced(&self) -> usize {
        let count = self
            .segments
            .partition_point(|segment| segment.base <= self.recovery_point);
        count.saturating_sub(1)
    }
}

/// Rewrites a segment, reading each chunk into memory and evicting its pages first. ext4 has no disk block for a page
/// whose write failed, and silently discards later writes to it. Only an evicted page is written as a new one.
fn rewrite_segment(segment: &Segment, from: Offset, damaged: &[DamagedRange]) -> Result<(), LogFault> {
    let first = match damaged
        .iter()
        .find(|range| range.offsets.contains(&from.max(segment.base)))
    {
        Some(range) => Some(range.positions.start),
        None => {
            let found = segment
                .find(from, segment.size())
                .map_err(ScanError::into_fault)?;
            found.map(|batch| batch.position)
        }
    };
    let file = segment.log.get()?;
    let path = segment.log.path();
    let size = u64::from(segment.size());
    let mut position = first.map_or(size, |first| u64::from(first) / CHUNK_BYTES * CHUNK_BYTES);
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
        Some(first) => verify_checksums(segment, first, damaged),
        None => Ok(()),
    }
}

/// Verifies the rewritten batches outside the damaged ranges. They may have been reread from disk since they were last checked.
fn verify_checksums(segment: &Segment, from: u32, damaged: &[DamagedRange]) -> Result<(), LogFault> {
    let mut scanner = segment.scan(from, segment.size(), ReadAhead::Large)?;
    while !scanner.is_at_end() {
        let position = scanner.position();
        match damaged
            .iter()
            .find(|range| range.positions.contains(&(position as u32)))
        {
            Some(range) => scanner.seek(range.positions.end.into()),
            None => drop(scanner.next_intact_batch().map_err(ScanError::into_fault)?),
        }
    }
    Ok(())
}
