//! Making a log durable away from its owner's thread.
//!
//! The owner hands out a [`SyncJob`], a sync thread runs it, and the owner takes the [`SyncReceipt`] back, which moves the
//! recovery point. **After a failed sync nobody knows what is on the disk**, and asking again reports a success that is none:
//! the log is in doubt then, no sync of it succeeds any more, and its recovery point stays. See [`super::save`]. Must not:
//! touch a log's state.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use host::Disk;

use super::Log;
use super::sync_state::SyncState;
use crate::errors::LogFault;
use crate::roll_markers;
use ids::Offset;

/// Everything of a log that is written and not yet durable, up to one offset.
#[must_use = "nothing is durable until the job has run"]
pub struct SyncJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    upto: Offset,
    generation: u64,
    sync_state: Arc<SyncState>,
}

/// Proof that everything before an offset is durable. Give it to [`crate::Log::finish_sync`].
#[derive(Clone, Debug)]
#[must_use = "the recovery point moves only in Log::finish_sync"]
pub struct SyncReceipt {
    upto: Offset,
    generation: u64,
    /// Those of the log that it speaks of.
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
    /// Everything before this offset becomes durable, with its index entries.
    pub fn upto(&self) -> Offset {
        self.upto
    }

    /// Syncs. Blocks as long as the disk takes; may run on any thread.
    ///
    /// # Errors
    /// An I/O error. The log then needs a rewrite ([`Log::needs_rewrite`]), unless a file could not be opened: in that case the
    /// next job syncs it.
    pub fn run(&self) -> Result<SyncReceipt, LogFault> {
        self.sync_state.run(&*self.disk, &self.dir)?;
        Ok(SyncReceipt {
            upto: self.upto,
            generation: self.generation,
            sync_state: self.sync_state.clone(),
        })
    }
}

impl SyncReceipt {
    /// Everything before this offset is durable.
    pub fn upto(&self) -> Offset {
        self.upto
    }
}

impl Log {
    /// What has to be synced to make everything written so far durable; `None` if nothing has.
    ///
    /// Index entries and small files are written first. Where there is no room for them, the records become durable all the
    /// same, but the recovery point stays: the next start makes them again.
    ///
    /// # Errors
    /// Other faults of the disk; also when the log is in doubt.
    pub fn sync_job(&mut self) -> Result<Option<SyncJob>, LogFault> {
        let upto = self.bounds.log_end;
        if self.recovery_point == upto && self.unsynced.is_empty() && self.sync_state.is_idle() {
            return Ok(None);
        }
        if self.needs_rewrite() {
            return Err(LogFault::needs_rewrite(&self.dir));
        }
        let mut durable_upto = upto;
        match self.rewrite_sidecar_files() {
            Err(fault) if fault.is_retriable() => durable_upto = self.recovery_point,
            written => written?,
        }
        for segment in &self.segments[self.first_unsynced()..] {
            match segment.flush_indexes() {
                Err(fault) if fault.is_retriable() => durable_upto = self.recovery_point,
                written => written?,
            }
            // They stay there if one cannot be opened.
            match segment.take_unsynced_files() {
                // What is open is synced first, and gives its descriptors back: else every log waits for those of the others.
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

    fn has_open_unsynced_files(&self) -> bool {
        !self.unsynced.handles.is_empty() || self.sync_state.has_open_files()
    }

    /// Takes note of a finished sync: the recovery point moves.
    pub fn finish_sync(&mut self, receipt: SyncReceipt) {
        // What was cut off and written again since then is not what was synced, nor is a log that took the place of this one.
        let is_current =
            Arc::ptr_eq(&receipt.sync_state, &self.sync_state) && receipt.generation == self.generation;
        if is_current && self.recovery_point < receipt.upto {
            assert!(
                receipt.upto <= self.bounds.log_end,
                "the recovery point never exceeds the log end offset"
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

    /// Writes everything down for a clean shutdown: producers, indexes, epochs. Run the job, tell the log, then write the
    /// checkpoints and the marker of the directory.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn close(&mut self) -> Result<Option<SyncJob>, LogFault> {
        self.cleaner_state.abort();
        self.apply_pending_renames()?;
        // Without a record and without a producer there is nothing that the next start could read from a snapshot.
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
