//! Decides whether a sync goes to the log directory's journal or to the segment.
//!
//! After a power loss, a journal entry is replayed into its segment only if the segment's marker file exists. So:
//!
//! 1. A sync may go to the journal only if the marker and all earlier records are durable. The first sync of a segment
//!    therefore goes to the segment, and also makes its new marker durable.
//! 2. While a marker exists, its segment only grows. Before a truncation or compaction, the log syncs the segment, removes the
//!    marker and syncs the directory, in that order. Otherwise records would be lost, or a replay would bring back old ones.

use std::sync::Arc;

use ids::Offset;

use super::journal_state::{AppendBuffer, JournalState};
use super::{DirState, Log};
use crate::errors::LogFault;
use crate::files::remove_if_exists;
use crate::journal::{JournalEntry, JournalMarker};

impl Log {
    /// Returns true if [`Log::records_sync_job`] would use the journal, and so would touch no file, once the records below
    /// `synced_end` are durable.
    pub(super) fn can_use_journal(&self, synced_end: Offset) -> bool {
        let JournalState::Buffering(marker, buffer) = &self.journal else {
            return false;
        };
        self.config.uses_journal
            && marker.is_durable()
            && marker.base == self.active_segment().base
            && buffer.start_offset <= synced_end
            && self.unsynced.is_empty()
    }

    /// Returns the entry that makes all records durable, if the journal can, and starts to buffer the next one.
    pub(super) fn take_journal_entry(&mut self) -> Result<Option<JournalEntry>, LogFault> {
        let is_usable = self.can_use_journal(self.synced_end());
        let entry = self.journal.take_entry(self.bounds.log_end);
        if self.config.uses_journal {
            self.start_buffering()?;
        }
        Ok(if is_usable { entry } else { None })
    }

    fn start_buffering(&mut self) -> Result<(), LogFault> {
        let marker = match self.journal.marker() {
            Some(marker) => Arc::clone(marker),
            // The replay could not tell a disk that is not mounted from a marker that was removed.
            None if self.host.disk.is_link_or_mount(&self.dir).unwrap_or(true) => return Ok(()),
            None => match JournalMarker::create(&self.host, &self.dir, self.active_segment().base) {
                Ok(marker) => {
                    self.unsynced.dir_state = DirState::Changed;
                    Arc::new(marker)
                }
                // The journal is optional, and the next sync tries again.
                Err(fault) if fault.is_retriable() => return Ok(()),
                Err(fault) => return Err(fault),
            },
        };
        let buffer = AppendBuffer {
            start_offset: self.bounds.log_end,
            position: self.active_segment().size(),
            batches: Vec::new(),
        };
        self.journal = JournalState::Buffering(marker, buffer);
        Ok(())
    }

    /// Removes the marker of a closed segment once that segment is durable, so that the active one can have a marker.
    pub(super) fn remove_rolled_marker(&mut self) {
        let Some(marker) = self.journal.marker() else {
            return;
        };
        let segments = &self.segments;
        let next = segments.partition_point(|segment| segment.base <= marker.base);
        if next < segments.len() && marker.is_synced_to(segments[next].base) {
            // After a failure the marker stays, and syncs go to the segments.
            let _: Result<(), LogFault> = self.remove_marker();
        }
    }

    fn remove_marker(&mut self) -> Result<(), LogFault> {
        if let Some(marker) = self.journal.marker() {
            remove_if_exists(&*self.host.disk, &marker.path(&self.dir))?;
            self.release_journal();
            self.has_unsynced_marker_removal = true;
        }
        Ok(())
    }

    /// Makes the segments independent of the journal, and prevents every replay into them. Blocks on the disk.
    ///
    /// # Errors
    /// I/O errors. The segments must then not be changed, except by appends.
    pub(super) fn leave_journal(&mut self) -> Result<(), LogFault> {
        if let Some(marker) = self.journal.marker().cloned() {
            if let Some(job) = self.sync_job()? {
                self.finish_sync(job.run()?);
            }
            // A job covers only some of the segments if file descriptors are short.
            if !marker.is_synced_to(self.bounds.log_end) && self.recovery_point < self.bounds.log_end {
                return Err(LogFault::Exhausted {
                    operation: "sync",
                    path: self.dir.clone(),
                    source: std::io::Error::other("not all segments could be opened"),
                });
            }
            self.remove_marker()?;
        }
        self.sync_marker_removal()
    }

    /// A replay would otherwise bring back the records that are about to be removed.
    pub(super) fn assert_independent_of_journal(&self) {
        assert!(
            self.journal.marker().is_none() && !self.has_unsynced_marker_removal,
            "a log must durably leave the journal before it is truncated"
        );
    }

    /// Like [`Log::leave_journal`], for a change of closed segments only.
    pub(super) fn leave_journal_before_compaction(&mut self) -> Result<(), LogFault> {
        match self.journal.marker() {
            Some(marker) if marker.base < self.active_segment().base => self.leave_journal(),
            _ => self.sync_marker_removal(),
        }
    }

    fn sync_marker_removal(&mut self) -> Result<(), LogFault> {
        if self.has_unsynced_marker_removal {
            self.host
                .disk
                .sync_dir(&self.dir)
                .map_err(LogFault::io("sync", &self.dir))?;
            self.has_unsynced_marker_removal = false;
        }
        Ok(())
    }

    /// Removes the marker of a log that is closed and synced.
    ///
    /// # Errors
    /// I/O errors.
    pub fn finish_close(&mut self) -> Result<(), LogFault> {
        if self.recovery_point == self.bounds.log_end {
            self.remove_marker()?;
        }
        Ok(())
    }

    /// Lets the journal overwrite this log's entries. Call it only if the log is deleted, or is durable elsewhere.
    pub fn release_journal(&mut self) {
        if let Some(marker) = self.journal.marker() {
            marker.release();
        }
        self.journal = JournalState::Unmarked;
    }
}
