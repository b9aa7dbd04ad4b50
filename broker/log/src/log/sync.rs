//! Making a log durable away from its owner's thread.
//!
//! The owner hands out a [`SyncJob`], a sync thread runs it, and the owner takes the [`Synced`] back, which moves the
//! recovery point. **After a failed sync nobody knows what is on the disk**, and asking again reports a success that is none:
//! the log is in doubt then, no sync of it succeeds any more, and its recovery point stays. See [`super::save`]. Must not:
//! touch a log's state.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use host::{Disk, File, OpenHow};

use super::syncs::Syncs;
use super::{Log, Names, Unsynced};
use crate::errors::LogFault;
use crate::joints;
use crate::types::Offset;

/// Everything of a log that is written and not yet durable, up to one offset.
#[must_use = "nothing is durable until the job has run"]
pub struct SyncJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    handles: Vec<Arc<dyn File>>,
    /// Small files, opened by the job.
    paths: Vec<PathBuf>,
    names: Names,
    upto: Offset,
    timeline: u64,
    syncs: Arc<Syncs>,
    /// The handles are synced: a job that fails later need not hold on to them.
    is_past_handles: AtomicBool,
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
    /// The disk's. The log is in doubt then ([`Log::is_in_doubt`]), unless a file could not even be opened: such a job goes
    /// back to its log with [`Log::not_synced`].
    pub fn run(&self) -> Result<Synced, LogFault> {
        let syncs = &self.syncs;
        let _turn = syncs.turn();
        if syncs.has_failed() {
            return Err(LogFault::in_doubt(&self.dir));
        }
        for handle in &self.handles {
            syncs
                .sync(&**handle)
                .map_err(LogFault::io("sync a file of", &self.dir))?;
        }
        self.is_past_handles.store(true, Ordering::Relaxed);
        for path in &self.paths {
            match self.disk.open(path, OpenHow::Write) {
                // Retention or a newer epoch may have removed it meanwhile; then there is nothing to save.
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                opened => {
                    let file = opened.map_err(LogFault::io("open", path))?;
                    syncs.sync(&*file).map_err(LogFault::io("sync", path))?;
                }
            }
        }
        if self.names == Names::Changed
            && let Err(fault) = self.sync_names()
        {
            // Without a descriptor the directory was not even asked.
            if !matches!(fault, LogFault::Shortage { .. }) {
                syncs.fail();
            }
            return Err(fault);
        }
        Ok(Synced {
            upto: self.upto,
            timeline: self.timeline,
            syncs: syncs.clone(),
        })
    }

    fn sync_names(&self) -> Result<(), LogFault> {
        match self.disk.sync_dir(&self.dir) {
            // The partition was deleted while the job waited.
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done.map_err(LogFault::io("sync", &self.dir)),
        }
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
        if self.recovery_point == upto && self.unsynced.is_nothing() {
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
                Err(fault) if fault.passes() && !self.unsynced.handles.is_empty() => {
                    durable_upto = durable_upto.min(segment.base.max(self.recovery_point));
                    break;
                }
                handles => self.unsynced.handles.extend(handles?),
            }
        }
        let unsynced = std::mem::take(&mut self.unsynced);
        Ok(Some(SyncJob {
            disk: self.host.disk.clone(),
            dir: self.dir.clone(),
            handles: unsynced.handles,
            paths: unsynced.paths,
            names: unsynced.names,
            upto: durable_upto,
            timeline: self.timeline,
            syncs: self.syncs.clone(),
            is_past_handles: AtomicBool::new(false),
        }))
    }

    /// A job could not do its work: the next one has it, too.
    pub fn not_synced(&mut self, job: SyncJob) {
        let Unsynced {
            names,
            paths,
            handles,
        } = &mut self.unsynced;
        if !job.is_past_handles.load(Ordering::Relaxed) {
            handles.extend(job.handles);
        }
        paths.extend(job.paths);
        if job.names == Names::Changed {
            *names = Names::Changed;
        }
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
