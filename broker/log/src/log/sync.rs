//! Making a log durable away from its owner's thread.
//!
//! The owner hands out a [`SyncJob`], a sync thread runs it, and the owner takes the [`Synced`] back, which moves the
//! recovery point. **After a failed sync nobody knows what is on the disk**, and asking again reports a success that is none:
//! the log is in doubt then, no sync of it succeeds any more, and its recovery point stays. See [`super::save`]. Must not:
//! touch a log's state.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use host::Disk;

use super::Log;
use super::syncs::Syncs;
use crate::errors::LogFault;
use crate::joints;
use ids::Offset;

/// Everything of a log that is written and not yet durable, up to one offset.
#[must_use = "nothing is durable until the job has run"]
pub struct SyncJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    upto: Offset,
    timeline: u64,
    syncs: Arc<Syncs>,
}

/// Proof that everything before an offset is durable. Give it to [`crate::Log::synced`].
#[derive(Clone, Debug)]
#[must_use = "the recovery point moves only when the log is told"]
pub struct Synced {
    upto: Offset,
    timeline: u64,
    /// Those of the log that it speaks of.
    syncs: Arc<Syncs>,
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
    /// An I/O error. The log then needs a rewrite ([`Log::is_in_doubt`]), unless a file could not be opened: in that case the
    /// next job syncs it.
    pub fn run(&self) -> Result<Synced, LogFault> {
        self.syncs.run(&*self.disk, &self.dir)?;
        Ok(Synced {
            upto: self.upto,
            timeline: self.timeline,
            syncs: self.syncs.clone(),
        })
    }
}

impl Synced {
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
        if self.recovery_point == upto && self.unsynced.is_empty() && self.syncs.is_idle() {
            return Ok(None);
        }
        if self.is_in_doubt() {
            return Err(LogFault::in_doubt(&self.dir));
        }
        let mut durable_upto = upto;
        match self.settle_small_files() {
            Err(fault) if fault.passes() => durable_upto = self.recovery_point,
            written => written?,
        }
        for segment in &self.segments[self.first_unsynced()..] {
            match segment.write_indexes_out() {
                Err(fault) if fault.passes() => durable_upto = self.recovery_point,
                written => written?,
            }
            // They stay there if one cannot be opened.
            match segment.unsynced() {
                // What is open is synced first, and gives its descriptors back: else every log waits for those of the others.
                Err(fault) if fault.passes() && self.has_open_unsynced_files() => {
                    durable_upto = durable_upto.min(segment.base.max(self.recovery_point));
                    break;
                }
                handles => self.unsynced.handles.extend(handles?),
            }
        }
        self.syncs.submit(std::mem::take(&mut self.unsynced));
        Ok(Some(SyncJob {
            disk: self.host.disk.clone(),
            dir: self.dir.clone(),
            upto: durable_upto,
            timeline: self.timeline,
            syncs: self.syncs.clone(),
        }))
    }

    fn has_open_unsynced_files(&self) -> bool {
        !self.unsynced.handles.is_empty() || self.syncs.holds_descriptors()
    }

    /// Takes note of a finished sync: the recovery point moves.
    pub fn synced(&mut self, synced: Synced) {
        // What was cut off and written again since then is not what was synced, nor is a log that took the place of this one.
        let is_meant = Arc::ptr_eq(&synced.syncs, &self.syncs) && synced.timeline == self.timeline;
        if is_meant && self.recovery_point < synced.upto {
            assert!(
                synced.upto <= self.bounds.log_end,
                "only what is written can be durable"
            );
            joints::forget(
                &*self.host.disk,
                &self.dir,
                &self.segments,
                self.recovery_point,
                synced.upto,
            );
            self.recovery_point = synced.upto;
        }
    }

    /// Writes everything down for a clean shutdown: producers, indexes, epochs. Run the job, tell the log, then write the
    /// checkpoints and the marker of the directory.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn close(&mut self) -> Result<Option<SyncJob>, LogFault> {
        self.cleanliness.call_off();
        self.settle_renames()?;
        // Without a record and without a producer there is nothing that the next start could read from a snapshot.
        let is_bare = self.bounds.log_end == self.segments[0].base && self.producers.is_empty();
        if self.snapshot_at != Some(self.bounds.log_end) && !is_bare {
            self.snapshot_producers()?;
        }
        self.seal_aborted()?;
        for segment in &self.segments {
            segment.unload()?;
        }
        self.sync_job()
    }
}
