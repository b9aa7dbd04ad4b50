//! When a log may use the journal, and how it stops depending on it.
//!
//! The first sync of a segment goes to the segment, and covers a new marker. Later ones may go to the journal.

use std::sync::Arc;

use ids::Offset;

use super::journal_state::Tail;
use super::{DirState, Log};
use crate::errors::LogFault;
use crate::files::remove_if_exists;
use crate::journal::{JournalEntry, JournalMarker};

impl Log {
    /// Returns true if [`Log::records_sync_job`] would use the journal, and so would touch no file, once the records below
    /// `synced_end` are durable.
    pub fn can_use_journal(&self, synced_end: Offset) -> bool {
        let (Some(marker), Some(tail)) = (&self.journal.marker, &self.journal.tail) else {
            return false;
        };
        self.config.uses_journal
            && marker.is_durable()
            && marker.base == self.active_segment().base
            && tail.start <= synced_end
            && self.unsynced.is_empty()
    }

    /// Returns the entry that makes all records durable, if the journal can, and starts to collect the next one.
    pub(super) fn take_journal_entry(&mut self) -> Result<Option<JournalEntry>, LogFault> {
        let is_usable = self.can_use_journal(self.synced_end());
        let tail = self.journal.tail.take();
        if self.config.uses_journal {
            self.start_tail()?;
        }
        let (true, Some(tail), Some(marker)) = (is_usable, tail, self.journal.marker.clone()) else {
            return Ok(None);
        };
        Ok(Some(JournalEntry {
            marker,
            position: tail.position,
            batches: tail.batches,
            end: self.bounds.log_end,
        }))
    }

    fn start_tail(&mut self) -> Result<(), LogFault> {
        let base = self.active_segment().base;
        if self.journal.marker.is_none() {
            match JournalMarker::create(&self.host, &self.dir, base) {
                Err(fault) if fault.is_retriable() => return Ok(()),
                created => self.journal.marker = Some(Arc::new(created?)),
            }
            self.unsynced.dir_state = DirState::Changed;
        }
        self.journal.tail = Some(Tail {
            start: self.bounds.log_end,
            position: self.active_segment().size(),
            batches: Vec::new(),
        });
        Ok(())
    }

    /// Removes the marker of a closed segment once that segment is durable, so that the active one can have a marker.
    pub(super) fn remove_rolled_marker(&mut self) {
        let Some(marker) = &self.journal.marker else {
            return;
        };
        let next = self
            .segments
            .partition_point(|segment| segment.base <= marker.base);
        if self
            .segments
            .get(next)
            .is_some_and(|next| marker.is_synced_to(next.base))
        {
            // After a failure the marker stays, and syncs go to the segments.
            let _: Result<(), LogFault> = self.remove_marker();
        }
    }

    fn remove_marker(&mut self) -> Result<(), LogFault> {
        if let Some(marker) = &self.journal.marker {
            remove_if_exists(&*self.host.disk, &marker.path(&self.dir))?;
            self.release_journal();
            self.journal.has_unsynced_removal = true;
        }
        Ok(())
    }

    /// Makes the segments independent of the journal, and prevents every replay into them. Blocks on the disk.
    ///
    /// # Errors
    /// I/O errors. The segments must then not be changed, except by appends.
    pub(super) fn leave_journal(&mut self) -> Result<(), LogFault> {
        if let Some(marker) = self.journal.marker.clone() {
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

    /// Like [`Log::leave_journal`], for a change of closed segments only.
    pub(super) fn leave_journal_before_compaction(&mut self) -> Result<(), LogFault> {
        match &self.journal.marker {
            Some(marker) if marker.base < self.active_segment().base => self.leave_journal(),
            _ => self.sync_marker_removal(),
        }
    }

    fn sync_marker_removal(&mut self) -> Result<(), LogFault> {
        if self.journal.has_unsynced_removal {
            self.host
                .disk
                .sync_dir(&self.dir)
                .map_err(LogFault::io("sync", &self.dir))?;
            self.journal.has_unsynced_removal = false;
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
        self.journal.tail = None;
        if let Some(marker) = self.journal.marker.take() {
            marker.release();
        }
    }
}
