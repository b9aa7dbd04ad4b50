//! This broker's log directories: opens them together and tracks which are offline. Kafka's equivalent is `LogManager`.
//!
//! This module must not know what a lane does with a log.

mod assignment;
mod checkpoint_offsets;
mod checkpoints;
mod directory;
mod duplicates;
mod earlier_ends;
mod empty_logs;
mod exhaustion;
mod exhaustion_state;
mod failed_removal;
mod future_logs;
mod identity;
mod logs;
mod removals;
mod reserve;
mod reused_names;
mod stored_logs;
mod strays;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod untrusted_logs;
mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};

use arc_swap::ArcSwap;
use broker_core::log_ownership::LogOwners;
use broker_core::log_trust::Distrust;
use broker_core::short_log::EarlierEnds;
use host::Clock;
use ids::{DirectoryId, Moment, PartitionId};
use local_log::{DirOwner, Journal, LogDir, LogDirError, LogFault, LogHost, TopicPartition};
use metadata::image::Image;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{debug, error, info, warn};

pub use self::checkpoint_offsets::CheckpointOffsets;
use self::checkpoint_offsets::Truncations;
pub use self::checkpoints::LogLoading;
use self::directory::FutureLogs;
pub use self::directory::{DirIndex, DiskSpace, LogDirStatus};
use self::exhaustion_state::ExhaustionState;
pub use self::failed_removal::FailedRemoval;
pub use self::identity::{LockedDirs, LogDirsError, lock, read_cluster_id};
pub use self::strays::StrayLogs;
use crate::recovery::RecoveryProgress;

struct OpenDir {
    log_dir: Mutex<LogDir>,
    id: DirectoryId,
    path: PathBuf,
    was_clean: bool,
    /// The bytes of records that may be written before the free space is read again.
    unchecked_bytes: AtomicU64,
}

impl OpenDir {
    /// Makes the directory ready for its logs to be opened, and returns its journal.
    fn prepare(&self, log_dirs: &[PathBuf]) -> Result<Journal, LogFault> {
        let directory = self.path.display();
        let mut log_dir = self.log_dir.lock();
        for path in log_dir.damaged_checkpoints() {
            warn!(file = %path.display(), "a checkpoint is damaged and counts as empty; check this disk");
        }
        log_dir.clear_clean_shutdown()?;
        if log_dir.has_journal() {
            info!(%directory, "replaying the journal");
        }
        let others: Vec<PathBuf> = log_dirs
            .iter()
            .filter(|path| **path != self.path)
            .cloned()
            .collect();
        let journal = log_dir.open_journal(&others)?;
        if !log_dir.unreplayed_logs().is_empty() {
            warn!(%directory, logs = ?log_dir.unreplayed_logs(),
                "cannot replay the journal for these logs; it is kept, and they stay offline until it can be replayed");
        }
        Ok(journal)
    }
}

/// All log directories, open and locked.
#[doc(alias = "LogManager")]
pub struct LogDirs {
    host: LogHost,
    clock: Arc<dyn Clock>,
    dirs: Vec<OpenDir>,
    /// Indexed by directory.
    journals: Vec<Mutex<Journal>>,
    /// The directory of each partition.
    locations: Mutex<BTreeMap<TopicPartition, DirIndex>>,
    /// The ends of the logs that this process has not opened yet.
    earlier_ends: Mutex<BTreeMap<TopicPartition, EarlierEnds>>,
    /// The logs that do not count in an election. Take no other lock while holding this one.
    untrusted: Mutex<BTreeMap<TopicPartition, Distrust>>,
    /// Future logs that an earlier process left unfinished.
    future_logs: Mutex<FutureLogs>,
    /// The directory and the size of each stray log.
    strays: Mutex<BTreeMap<PathBuf, (DirIndex, u64)>>,
    /// The topic that owns each name. Take this lock before all others.
    owners: Mutex<LogOwners<TopicPartition>>,
    /// The newest image that was sent to any lane.
    newest_image: ArcSwap<Image>,
    /// Take this lock after a directory's lock.
    truncations: Mutex<Truncations>,
    offline_dirs: Mutex<Vec<DirIndex>>,
    next_failure: Notify,
    /// Indexed by directory.
    exhaustion: Mutex<Vec<ExhaustionState>>,
    disk_full_notify: Notify,
    failed_removals: Mutex<BTreeMap<PathBuf, FailedRemoval>>,
    /// Logs that may be outside their assigned directory.
    misplaced: Mutex<BTreeMap<PartitionId, DirIndex>>,
    misplaced_notify: Notify,
    /// Notified when a checkpoint should be written early.
    checkpoints_due: Notify,
    /// Likewise, for the high watermarks.
    high_watermarks_due: Notify,
    /// The failed operations that prevent marking each directory clean.
    incomplete: Mutex<BTreeSet<(DirIndex, &'static str)>>,
    /// The progress of recovery after an unclean shutdown.
    recovery: Arc<RecoveryProgress>,
    /// The time at which recovery last checkpointed the recovery points.
    recovery_written_ms: AtomicI64,
    /// A disk is above the balancer's limit.
    is_over_limit: AtomicBool,
    /// `log.dir.reserved.bytes`.
    reserved_bytes: AtomicI64,
}

impl std::fmt::Debug for LogDirs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list()
            .entries(self.dirs.iter().map(|dir| &dir.path))
            .finish()
    }
}

impl LogDirs {
    /// Opens all log directories.
    ///
    /// # Errors
    /// A directory is unusable, or a partition is stored in several.
    pub fn open(
        locked: LockedDirs,
        clock: Arc<dyn Clock>,
        owner: &DirOwner,
    ) -> Result<LogDirs, LogDirsError> {
        let LockedDirs { host, paths, guards } = locked;
        let mut dirs: Vec<OpenDir> = Vec::new();
        let mut found: BTreeMap<TopicPartition, Vec<DirIndex>> = BTreeMap::new();
        let mut future_logs = FutureLogs::new();
        for (path, guard) in paths.iter().zip(guards) {
            let log_dir = LogDir::open_locked(&host, path, guard, owner)?;
            let index = DirIndex(dirs.len());
            for entry in log_dir.partitions().map_err(LogDirError::Fault)? {
                found.entry(entry.partition).or_default().push(index);
            }
            for copy in log_dir.future_logs().map_err(LogDirError::Fault)? {
                let copies = future_logs.entry(copy.partition.clone()).or_default();
                copies.push((index, copy));
            }
            dirs.push(OpenDir {
                id: log_dir.id(),
                path: path.clone(),
                was_clean: log_dir.clean_shutdown().is_some(),
                log_dir: Mutex::new(log_dir),
                unchecked_bytes: AtomicU64::new(0),
            });
        }
        let locations = duplicates::unique_locations(&host, &paths, found, clock.wall())
            .map_err(LogDirsError::DuplicatePartitions)?;
        // All directories are usable, so it is now safe to modify them.
        let mut journals = Vec::new();
        for dir in &dirs {
            journals.push(Mutex::new(dir.prepare(&paths).map_err(LogDirError::Fault)?));
        }
        let is_unclean = |dir: &DirIndex| !dirs[dir.0].was_clean;
        let to_recover = locations.values().filter(|dir| is_unclean(dir)).count();
        let mut opened = LogDirs {
            host,
            clock,
            recovery: Arc::new(RecoveryProgress::new(to_recover)),
            recovery_written_ms: AtomicI64::new(0),
            is_over_limit: AtomicBool::new(false),
            reserved_bytes: AtomicI64::new(0),
            exhaustion: Mutex::new(vec![ExhaustionState::default(); dirs.len()]),
            incomplete: Mutex::default(),
            misplaced: Mutex::default(),
            misplaced_notify: Notify::new(),
            checkpoints_due: Notify::new(),
            high_watermarks_due: Notify::new(),
            dirs,
            journals,
            locations: Mutex::new(locations),
            earlier_ends: Mutex::default(),
            untrusted: Mutex::default(),
            future_logs: Mutex::new(future_logs),
            strays: Mutex::default(),
            owners: Mutex::default(),
            newest_image: ArcSwap::default(),
            truncations: Mutex::default(),
            offline_dirs: Mutex::default(),
            next_failure: Notify::new(),
            disk_full_notify: Notify::new(),
            failed_removals: Mutex::default(),
        };
        opened.load_earlier_ends().map_err(LogDirError::Fault)?;
        opened.find_strays().map_err(LogDirError::Fault)?;
        opened.locate_empty_logs();
        opened.load_untrusted_logs();
        Ok(opened)
    }

    /// Returns the directory IDs in configured order.
    pub fn ids(&self) -> Vec<DirectoryId> {
        self.dirs.iter().map(|dir| dir.id).collect()
    }

    /// Returns a directory's ID.
    pub fn id(&self, dir: DirIndex) -> DirectoryId {
        self.dirs[dir.0].id
    }

    /// Returns a directory's path.
    pub fn path(&self, dir: DirIndex) -> &Path {
        &self.dirs[dir.0].path
    }

    /// Returns a directory's journal. Its lock is held while it is synced.
    pub fn journal(&self, dir: DirIndex) -> &Mutex<Journal> {
        &self.journals[dir.0]
    }

    /// Repeats a replay that has failed for a log. Its journal is in another directory if an operator has moved the log.
    fn finish_replay(&self, partition: &TopicPartition) -> Result<(), LogFault> {
        let mut dirs = self.dirs.iter();
        dirs.try_for_each(|dir| dir.log_dir.lock().finish_replay(partition))
    }

    /// Removes the journals after the logs are closed. One that stays is replayed at the next start.
    pub fn close_journals(&self) {
        for dir in (0..self.count()).map(DirIndex) {
            if let Err(fault) = self.journal(dir).lock().close() {
                self.report_fault(dir, "cannot remove a file", &"the journal", &fault);
            }
            if self.dirs[dir.0].log_dir.lock().has_journal() {
                warn!(directory = %self.path(dir).display(),
                    "the journal is kept, because it may have the only copy of acknowledged records; start this release again \
                     before you move a log or run an older release");
            }
        }
    }

    /// Finds a directory by its path in `log.dirs`.
    pub fn find_by_path(&self, path: &Path) -> Option<DirIndex> {
        self.dirs.iter().position(|dir| dir.path == path).map(DirIndex)
    }

    /// Returns the current status of every directory. Blocks on the disks.
    pub fn statuses(&self) -> Vec<(DirIndex, LogDirStatus)> {
        let failed = self.offline_dirs.lock().clone();
        let status = |(index, dir): (usize, &OpenDir)| {
            let is_online = !failed.contains(&DirIndex(index));
            let space = is_online.then(|| self.space(&dir.path)).flatten();
            let path = dir.path.clone();
            (DirIndex(index), LogDirStatus { path, space })
        };
        self.dirs.iter().enumerate().map(status).collect()
    }

    /// Returns the number of directories.
    pub fn count(&self) -> usize {
        self.dirs.len()
    }

    /// Reports that `operation` failed on `subject`. This is the only place that logs a disk error and takes a
    /// directory offline for it (L-55). A full disk is not a failure: the write is rejected, and that is logged once a
    /// minute.
    pub fn report_fault(
        &self,
        dir: DirIndex,
        operation: &'static str,
        subject: &dyn Display,
        fault: &LogFault,
    ) {
        let directory = self.dirs[dir.0].path.display();
        if let LogFault::DiskFull { .. } = fault {
            let to_log = self.exhaustion.lock()[dir.0].record_disk_full(self.now());
            self.disk_full_notify.notify_one();
            match to_log {
                Some(refused) => {
                    let reserved_bytes = self.space(self.path(dir)).map(|space| space.reserved_bytes);
                    error!(%directory, refused, last = operation, whom = %subject, %fault, reserved_bytes,
                        "the disk is full: writes are rejected until space is freed")
                }
                None => {
                    debug!(%directory, what = operation, whom = %subject, %fault, "operation failed: the disk is full")
                }
            }
            return;
        }
        if let LogFault::Exhausted { .. } = fault {
            return self.report_shortage(dir, operation, subject, fault);
        }
        if self.is_offline(dir) {
            debug!(%directory, what = operation, whom = %subject, %fault, "operation failed in an offline log directory");
            return;
        }
        if fault.is_log_dir_failure() {
            error!(what = operation, whom = %subject, %fault, "the disk failed");
            self.mark_offline(dir);
        } else {
            error!(what = operation, whom = %subject, %fault, "the data on disk is corrupt")
        }
    }

    /// Returns true if the previous process closed the directory cleanly.
    pub fn was_clean(&self, dir: DirIndex) -> bool {
        self.dirs[dir.0].was_clean
    }

    /// Records that a log was not closed cleanly, so that the next start recovers it.
    pub fn mark_unclean(&self, dir: DirIndex) {
        self.incomplete.lock().insert((dir, "a log"));
    }

    /// Returns true if a directory is offline, or the last attempt to close a log or write a checkpoint failed.
    pub fn has_failed_writes(&self) -> bool {
        !self.offline_dirs.lock().is_empty() || !self.incomplete.lock().is_empty()
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// Takes a directory offline.
    fn mark_offline(&self, dir: DirIndex) {
        let mut failed = self.offline_dirs.lock();
        if !failed.contains(&dir) {
            failed.push(dir);
            error!(directory = %self.dirs[dir.0].path.display(), failed = failed.len(), of = self.dirs.len(),
                "a log directory is offline: its replicas stay offline until the disk is repaired and \
                 this broker is restarted");
            self.next_failure.notify_one();
        }
    }

    /// Returns true if the directory is offline.
    pub fn is_offline(&self, dir: DirIndex) -> bool {
        self.offline_dirs.lock().contains(&dir)
    }

    /// Returns the offline directories.
    pub fn offline_dirs(&self) -> Vec<DirIndex> {
        self.offline_dirs.lock().clone()
    }

    /// Waits until another directory goes offline.
    pub async fn next_failure(&self) {
        self.next_failure.notified().await;
    }

    /// Returns the disk and entropy source that the logs use.
    pub fn host(&self) -> &LogHost {
        &self.host
    }
}
