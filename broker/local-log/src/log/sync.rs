//! Syncs a log off its owner's thread.
//!
//! The owner hands out a [`SyncJob`], a sync thread runs it, and the owner takes back the [`SyncReceipt`], which
//! advances the recovery point. **After a failed sync the state of the disk is unknown**, and a retry would falsely
//! report success. The log then needs a rewrite: all its syncs fail, and its recovery point does not move. See
//! `rewrite_unsynced`. This module must not change a log's state from a job.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use host::{Disk, File};

use super::sync_state::{SyncState, UnsyncedFiles};
use super::{Log, SidecarState};
use crate::errors::LogFault;
use crate::journal::{Journal, JournalEntry, JournalMarker};
use crate::roll_markers;
use ids::Offset;

/// A job that makes a log durable up to an offset.
#[must_use = "nothing is durable until the job has run"]
pub struct SyncJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    receipt: SyncReceipt,
    /// The entry that can take the place of the sync, and the segment that has the same bytes.
    journal_entry: Option<(JournalEntry, Arc<dyn File>)>,
}

/// Proof that a log is durable up to an offset. Pass it to [`crate::Log::finish_sync`].
#[derive(Clone, Debug)]
#[must_use = "the recovery point moves only in Log::finish_sync"]
pub struct SyncReceipt {
    recovery_point: Offset,
    records_end: Offset,
    /// True if only the journal was synced.
    is_journaled: bool,
    /// The log's journal marker when the job was created.
    marker: Option<Arc<JournalMarker>>,
    generation: u64,
    /// Identifies the log that the receipt belongs to.
    sync_state: Arc<SyncState>,
}

impl fmt::Debug for SyncJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SyncJob")
            .field("dir", &self.dir)
            .field("records_end", &self.receipt.records_end)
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
        let state = &self.receipt.sync_state;
        if let Some((_, segment)) = &self.journal_entry {
            state.submit(UnsyncedFiles {
                handles: vec![Arc::clone(segment)],
                ..UnsyncedFiles::default()
            });
        }
        state.run(&*self.disk, &self.dir)?;
        Ok(self.receipt.clone())
    }

    /// Returns true if [`SyncJob::run_in_journal`] accepts this job.
    pub fn has_journal_entry(&self) -> bool {
        self.journal_entry.is_some()
    }

    /// Runs jobs with a single sync of their log directory's journal, and returns their receipts in order.
    ///
    /// # Errors
    /// As [`Journal::write`]. The jobs can still run one by one.
    ///
    /// # Panics
    /// If a job has no journal entry, and as [`Journal::write`].
    pub fn run_in_journal(jobs: &[&SyncJob], journal: &mut Journal) -> Result<Vec<SyncReceipt>, LogFault> {
        let entries: Vec<&JournalEntry> = jobs
            .iter()
            .map(|job| &job.journal_entry.as_ref().expect("the job must have an entry").0)
            .collect();
        journal.write(&entries)?;
        let receipts = jobs.iter().map(|job| SyncReceipt {
            is_journaled: true,
            ..job.receipt.clone()
        });
        Ok(receipts.collect())
    }
}

impl Log {
    /// Returns true if the log ends at `end` or later after a power loss.
    pub fn is_durable_to(&self, end: Offset) -> bool {
        // Only the name of its segment has the offset of a log without records.
        let has_records = self.segments[0].base < self.bounds.log_end;
        let has_durable_name = self.unsynced.is_empty() && self.sync_state.is_idle();
        end <= self.synced_end() && (has_records || end == Offset::ZERO || has_durable_name)
    }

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
        let mut records_end = upto;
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
                    records_end = segment.base.max(self.recovery_point);
                    durable_upto = durable_upto.min(records_end);
                    break;
                }
                handles => self.unsynced.handles.extend(handles?),
            }
        }
        Ok(Some(self.submit_unsynced(durable_upto, records_end)))
    }

    /// Returns a job that makes the records durable, or `None` if they already are. It usually leaves out the indexes,
    /// which recovery can rebuild, and so does not move the recovery point.
    ///
    /// # Errors
    /// As [`Log::sync_job`].
    pub fn records_sync_job(&mut self) -> Result<Option<SyncJob>, LogFault> {
        let end = self.bounds.log_end;
        if self.synced_end() == end {
            return Ok(None);
        }
        if self.needs_rewrite() {
            return Err(LogFault::needs_rewrite(&self.dir));
        }
        let entry = self.take_journal_entry()?;
        if entry.is_none() && self.recovery_point < self.active_segment().base {
            return self.sync_job();
        }
        let segment = self.active_segment().log.get()?;
        let Some(entry) = entry else {
            self.unsynced.handles.push(segment);
            return Ok(Some(self.submit_unsynced(self.recovery_point, end)));
        };
        Ok(Some(SyncJob {
            journal_entry: Some((entry, segment)),
            ..self.new_job(self.recovery_point, end)
        }))
    }

    fn submit_unsynced(&mut self, recovery_point: Offset, records_end: Offset) -> SyncJob {
        self.sync_state.submit(std::mem::take(&mut self.unsynced));
        self.new_job(recovery_point, records_end)
    }

    fn new_job(&self, recovery_point: Offset, records_end: Offset) -> SyncJob {
        SyncJob {
            disk: self.host.disk.clone(),
            dir: self.dir.clone(),
            receipt: SyncReceipt {
                recovery_point,
                records_end,
                is_journaled: false,
                marker: self.journal.marker().cloned(),
                generation: self.generation,
                sync_state: self.sync_state.clone(),
            },
            journal_entry: None,
        }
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

    /// Returns true if neither [`Log::finish_sync`] nor the next [`Log::records_sync_job`] would touch a file.
    pub fn can_continue_in_memory(&self, receipt: &SyncReceipt) -> bool {
        if receipt.is_journaled && self.can_use_journal(receipt.records_end) {
            return true;
        }
        let active = self.active_segment();
        self.journal
            .marker()
            .is_some_and(|marker| marker.base == active.base)
            && receipt.recovery_point <= self.recovery_point
            && active.base <= self.recovery_point
            && active.log.is_open()
    }

    /// Records a completed sync, which advances [`Log::synced_end`] and perhaps the recovery point.
    pub fn finish_sync(&mut self, receipt: SyncReceipt) {
        // A receipt is invalid after a truncation, and for another log that replaced the original.
        if !Arc::ptr_eq(&receipt.sync_state, &self.sync_state) || receipt.generation != self.generation {
            return;
        }
        assert!(
            receipt.records_end <= self.bounds.log_end,
            "a sync must not exceed the log end offset"
        );
        assert!(
            receipt.recovery_point <= self.bounds.log_end,
            "the recovery point must not exceed the log end offset"
        );
        self.synced_records_end = self.synced_records_end.max(receipt.records_end);
        if self.recovery_point < receipt.recovery_point {
            roll_markers::remove_synced(
                &*self.host.disk,
                &self.dir,
                &self.segments,
                self.recovery_point,
                receipt.recovery_point,
            );
            self.recovery_point = receipt.recovery_point;
        }
        if let Some(marker) = &receipt.marker
            && !receipt.is_journaled
        {
            marker.on_synced(receipt.records_end);
            self.remove_rolled_marker();
        }
    }

    /// Writes the producer snapshot, indexes and epochs for a clean shutdown. The caller runs the job, calls
    /// [`Log::finish_sync`] and [`Log::finish_close`], and then writes the directory's checkpoints and marker.
    ///
    /// # Errors
    /// I/O errors.
    pub fn close(&mut self) -> Result<Option<SyncJob>, LogFault> {
        if !self.has_directory() {
            return Ok(None);
        }
        self.cleaner_state.abort();
        self.apply_pending_renames()?;
        // A log without records and producers needs no snapshot.
        let is_empty = self.bounds.log_end == self.segments[0].base && self.producers.is_empty();
        if self.snapshot_offset != Some(self.bounds.log_end) && !is_empty {
            self.take_producer_snapshot()?;
        }
        self.checkpoint_txn_indexes()?;
        self.checkpoint_segments()?;
        // The next start takes the files as they are. The job may leave out a segment that it cannot open, and here the
        // recovery point would not show that.
        if self.may_have_unsynced_truncation {
            self.unsynced.handles.push(self.active_segment().log.get()?);
        }
        for segment in &self.segments {
            segment.unload()?;
        }
        // The max timestamp has just been written, even if the recovery point is at the end. A clean start trusts it.
        let time_index = self.active_segment().take_unsynced_time_index()?;
        self.unsynced.handles.extend(time_index);
        self.sync_job()
    }
}
