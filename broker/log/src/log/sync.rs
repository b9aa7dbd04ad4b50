//! Syncs a log off its owner's thread.
//!
//! The owner hands out a [`SyncJob`], a sync thread runs it, and the owner takes back the [`SyncReceipt`], which
//! advances the recovery point. **After a failed sync the state of the disk is unknown**, and a retry would falsely
//! report success. The log then needs a rewrite: all its syncs fail, and its recovery point does not move. See
//! `rewrite_unsynced`. This module must not change a log's state from a job.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use host::Disk;

use super::sync_state::SyncState;
use super::{Log, SidecarState};
use crate::errors::LogFault;
use crate::roll_markers;
use ids::Offset;

/// A job that makes a log durable up to an offset.
#[must_use = "nothing is durable until the job has run"]
pub struct SyncJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    upto: Offset,
    generation: u64,
    sync_state: Arc<SyncState>,
}

/// Proof that everything below an offset is durable. Pass it to [`crate::Log::finish_sync`].
#[derive(Clone, Debug)]
#[must_use = "the recovery point moves only in Log::finish_sync"]
pub struct SyncReceipt {
    upto: Offset,
    generation: u64,
    /// Identifies the log that the receipt belongs to.
    sync_state: Arc<SyncState>,
}

impl fmt::Debug for SyncJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SyncJob")
            .field("dir", &self.dir)
            .field("upto", &self.upto)
            .finish_non_exhaustive()
    }
}

impl SyncJob {
    /// Runs the sync. Blocks on the disk, and may run on any thread.
    ///
    /// # Errors
    /// An I/O error. The log then needs a rewrite ([`Log::needs_rewrite`]), unless a file could not be opened: in that
    /// case the next job syncs it.
    pub fn run(&self) -> Result<SyncReceipt, LogFault> {
        self.sync_state.run(&*self.disk, &self.dir)?;
        Ok(SyncReceipt {
            upto: self.upto,
            generation: self.generation,
            sync_state: self.sync_state.clone(),
        })
    }
}

impl Log {
    /// Returns a job that makes everything written so far durable, or `None` if it already is.
    ///
    /// Index entries and sidecar files are written first. If they do not fit on the disk, the records still become
    /// durable, but the recovery point does not move, so that the next startup rebuilds them.
    ///
    /// # Errors
    /// Other I/O errors, or an earlier failed sync that still needs a rewrite.
    pub fn sync_job(&mut self) -> Result<Option<SyncJob>, LogFault> {
        let upto = self.bounds.log_end;
        if self.recovery_point == upto && self.unsynced.is_empty() && self.sync_state.is_idle() {
            return Ok(None);
        }
        if self.needs_rewrite() {
            return Err(LogFault::needs_rewrite(&self.dir));
        }
        let mut durable_upto = upto;
        match self
            .add_closed_time_index()
            .and_then(|()| self.rewrite_sidecar_files())
        {
            Err(fault) if fault.is_retriable() => durable_upto = self.recovery_point,
            written => written?,
        }
        for segment in &self.segments[self.first_unsynced()..] {
            match segment.flush_indexes() {
                Err(fault) if fault.is_retriable() => durable_upto = self.recovery_point,
                written => written?,
            }
            // If a file cannot be opened, the segment keeps its files marked as unsynced.
            match segment.take_unsynced_files() {
                // Sync the open files first to free their descriptors. Otherwise every log would wait for the others'
                // descriptors.
                Err(fault) if fault.is_retriable() && self.has_open_unsynced_files() => {
                    durable_upto = durable_upto.min(segment.base.max(self.recovery_point));
                    break;
                }
                handles => self.unsynced.handles.extend(handles?),
            }
        }
        self.sync_state.submit(std::mem::take(&mut self.unsynced));
        Ok(Some(SyncJob {
            disk: self.host.disk.clone(),
            dir: self.dir.clone(),
            upto: durable_upto,
            generation: self.generation,
            sync_state: self.sync_state.clone(),
        }))
    }

    /// A roll writes the segment's max timestamp to its time index, even if the recovery point is already at its end.
    /// Without that entry, retention would delete the segment too early.
    fn add_closed_time_index(&mut self) -> Result<(), LogFault> {
        if let [.., closed, next] = &self.segments[..=self.first_unsynced()]
            && next.base == self.recovery_point
        {
            if self.sidecar_state == SidecarState::NeedsRewrite {
                closed.rewrite_time_index()?;
            }
            self.unsynced.handles.extend(closed.take_unsynced_time_index()?);
        }
        Ok(())
    }

    fn has_open_unsynced_files(&self) -> bool {
        !self.unsynced.handles.is_empty() || self.sync_state.has_open_files()
    }

    /// Records a completed sync and advances the recovery point.
    pub fn finish_sync(&mut self, receipt: SyncReceipt) {
        // A receipt is invalid after a truncation, and for another log that replaced the original.
        let is_current =
            Arc::ptr_eq(&receipt.sync_state, &self.sync_state) && receipt.generation == self.generation;
        if is_current && self.recovery_point < receipt.upto {
            assert!(
                receipt.upto <= self.bounds.log_end,
                "the recovery point must not exceed the log end offset"
            );
            roll_markers::remove_synced(
                &*self.host.disk,
                &self.dir,
                &self.segments,
                self.recovery_point,
                receipt.upto,
            );
            self.recovery_point = receipt.upto;
        }
    }

    /// Writes the producer snapshot, indexes and epochs for a clean shutdown. The caller runs the job, calls
    /// [`Log::finish_sync`], and then writes the directory's checkpoints and marker.
    ///
    /// # Errors
    /// I/O errors.
    pub fn close(&mut self) -> Result<Option<SyncJob>, LogFault> {
        self.cleaner_state.abort();
        self.apply_pending_renames()?;
        // A log without records and producers needs no snapshot.
        let is_empty = self.bounds.log_end == self.segments[0].base && self.producers.is_empty();
        if self.snapshot_offset != Some(self.bounds.log_end) && !is_empty {
            self.take_producer_snapshot()?;
        }
        self.checkpoint_txn_indexes()?;
        for segment in &self.segments {
            segment.unload()?;
        }
        self.sync_job()
    }
}
