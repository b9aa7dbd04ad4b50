//! The state that the sync jobs of one log share: the files that still need a sync, and whether a sync has failed.
//!
//! Jobs run in any order, and a queued job may never run. So the files belong to the log and not to a job: each job syncs
//! everything that was submitted before it runs. This module must not know offsets.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use host::{Disk, File, OpenMode};

use crate::errors::LogFault;

/// The state of the log's directory: changed if files were created, renamed or removed since the last sync.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DirState {
    #[default]
    Unchanged,
    Changed,
}

/// Files of a log that are written but not durable.
#[derive(Debug, Default)]
pub(super) struct UnsyncedFiles {
    pub dir_state: DirState,
    /// Small files. The job opens them.
    pub paths: Vec<PathBuf>,
    /// Open files of segments.
    pub handles: Vec<Arc<dyn File>>,
}

impl UnsyncedFiles {
    /// Returns true if nothing needs a sync.
    pub fn is_empty(&self) -> bool {
        self.dir_state == DirState::Unchanged && self.paths.is_empty() && self.handles.is_empty()
    }

    fn merge(&mut self, other: UnsyncedFiles) {
        self.dir_state = self.dir_state.max(other.dir_state);
        for path in other.paths {
            if !self.paths.contains(&path) {
                self.paths.push(path);
            }
        }
        let address = |handle: &Arc<dyn File>| Arc::as_ptr(handle).addr();
        let listed: BTreeSet<usize> = self.handles.iter().map(address).collect();
        let handles = other.handles.into_iter();
        self.handles
            .extend(handles.filter(|handle| !listed.contains(&address(handle))));
    }
}

#[derive(Debug, Default)]
struct Pending {
    files: UnsyncedFiles,
    /// A job has taken files from here and is syncing them.
    is_running: bool,
}

/// Shared by a log and its sync jobs.
#[derive(Debug, Default)]
pub(super) struct SyncState {
    /// One job runs at a time: the kernel reports a failure to only one of two concurrent syncs, and the other would succeed.
    run_lock: Mutex<()>,
    pending: Mutex<Pending>,
    has_failed: AtomicBool,
}

impl SyncState {
    /// Returns true if a sync has failed.
    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// Records that a sync has failed.
    pub fn mark_failed(&self) {
        self.has_failed.store(true, Ordering::Release);
    }

    /// Adds files for the next job that runs.
    pub fn submit(&self, files: UnsyncedFiles) {
        self.pending().files.merge(files);
    }

    /// Returns true if every submitted file is durable.
    pub fn is_idle(&self) -> bool {
        let pending = self.pending();
        !pending.is_running && pending.files.is_empty()
    }

    /// Returns true if a job would close file descriptors.
    pub fn has_open_files(&self) -> bool {
        !self.pending().files.handles.is_empty()
    }

    /// Returns a state without the failure, and with the files that are still unsynced. Waits for a running job.
    pub fn after_rewrite(&self) -> SyncState {
        let _guard = self.run_lock();
        let next = SyncState::default();
        next.submit(std::mem::take(&mut self.pending().files));
        next
    }

    /// Syncs every submitted file. After an error, the remaining files wait for the next job.
    pub fn run(&self, disk: &dyn Disk, dir: &Path) -> Result<(), LogFault> {
        let _guard = self.run_lock();
        if self.has_failed() {
            return Err(LogFault::needs_rewrite(dir));
        }
        let mut files = {
            let mut pending = self.pending();
            pending.is_running = true;
            std::mem::take(&mut pending.files)
        };
        let result = self.sync_files(disk, dir, &mut files);
        let mut pending = self.pending();
        pending.files.merge(files);
        pending.is_running = false;
        result
    }

    /// Removes from `files` what it has synced.
    fn sync_files(&self, disk: &dyn Disk, dir: &Path, files: &mut UnsyncedFiles) -> Result<(), LogFault> {
        for handle in &files.handles {
            self.sync(&**handle)
                .map_err(LogFault::io("sync a file in", dir))?;
        }
        files.handles.clear();
        for path in &files.paths {
            match disk.open(path, OpenMode::Write) {
                // Retention or a truncation has removed the file.
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                opened => {
                    let file = opened.map_err(LogFault::io("open", path))?;
                    self.sync(&*file).map_err(LogFault::io("sync", path))?;
                }
            }
        }
        files.paths.clear();
        if files.dir_state == DirState::Changed {
            self.sync_dir(disk, dir)?;
        }
        files.dir_state = DirState::Unchanged;
        Ok(())
    }

    /// After any error the kernel may drop the dirty pages, and the next sync would report success.
    fn sync(&self, file: &dyn File) -> io::Result<()> {
        file.sync_data().inspect_err(|_| self.mark_failed())
    }

    fn sync_dir(&self, disk: &dyn Disk, dir: &Path) -> Result<(), LogFault> {
        let fault = match disk.sync_dir(dir) {
            // Not found: the partition was deleted while the job was queued.
            Err(e) if e.kind() != io::ErrorKind::NotFound => LogFault::io("sync", dir)(e),
            _ => return Ok(()),
        };
        // Without a file descriptor the sync was never attempted.
        if !matches!(fault, LogFault::Exhausted { .. }) {
            self.mark_failed();
        }
        Err(fault)
    }

    fn run_lock(&self) -> MutexGuard<'_, ()> {
        self.run_lock
            .lock()
            .expect("a thread must not panic while it syncs")
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.pending
            .lock()
            .expect("a thread must not panic while it holds the list")
    }
}
