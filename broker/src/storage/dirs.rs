//! The log directories of this broker: opened together, and which of them still work.
//!
//! Must not: know what a lane does with a log.

mod belonging;
mod checkpoints;
mod copies;
mod directory;
mod logs;
mod marks;
mod moving;
mod place;
mod room;
mod shortage;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use broker_core::names::LogOwners;
use host::Clock;
use ids::{DirectoryId, Moment, PartitionId};
use parking_lot::Mutex;
use partition_log::{DirOwner, LogDir, LogDirError, LogFault, LogHost, TopicPartition};
use tokio::sync::Notify;
use tracing::{debug, error};

pub use self::belonging::{DirsError, Locked, cluster_of, lock};
pub use self::checkpoints::Loading;
use self::directory::Moving;
pub use self::directory::{DirIndex, DiskSpace, Standing};
use self::marks::Cuts;
pub use self::marks::Marks;
use self::room::Room;
use super::recovery::RecoveryProgress;

struct Dir {
    log_dir: Mutex<LogDir>,
    id: DirectoryId,
    path: PathBuf,
    was_clean: bool,
}

/// All log directories, open and locked.
pub struct Dirs {
    host: LogHost,
    clock: Arc<dyn Clock>,
    dirs: Vec<Dir>,
    /// Where each partition lies.
    placed: Mutex<BTreeMap<TopicPartition, DirIndex>>,
    /// Copies that an earlier process was moving.
    moving: Mutex<Moving>,
    /// Names change hands only under this lock; it comes before all others.
    owners: Mutex<LogOwners<TopicPartition>>,
    /// Taken after a directory's lock.
    cuts: Mutex<Cuts>,
    failed: Mutex<Vec<DirIndex>>,
    another_failed: Notify,
    /// By directory.
    rooms: Mutex<Vec<Room>>,
    another_refused: Notify,
    /// Logs that may lie where the controller does not look for them.
    misplaced: Mutex<BTreeMap<PartitionId, DirIndex>>,
    another_misplaced: Notify,
    /// Something happened that a start after a kill should know.
    checkpoints_due: Notify,
    /// What a directory lacks to be marked clean.
    missing: Mutex<BTreeSet<(DirIndex, &'static str)>>,
    /// Of logs that were not closed in order.
    recovery: Arc<RecoveryProgress>,
    /// When the checkpoint of recovery points was last written because logs had been recovered.
    recovery_written_ms: AtomicI64,
}

impl std::fmt::Debug for Dirs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list()
            .entries(self.dirs.iter().map(|dir| &dir.path))
            .finish()
    }
}

impl Dirs {
    /// Opens all of them.
    ///
    /// # Errors
    /// When one cannot be used, or partitions lie in several.
    pub fn open(locked: Locked, clock: Arc<dyn Clock>, owner: &DirOwner) -> Result<Dirs, DirsError> {
        let Locked { host, paths, guards } = locked;
        let mut dirs: Vec<Dir> = Vec::new();
        let mut found: BTreeMap<TopicPartition, Vec<DirIndex>> = BTreeMap::new();
        let mut moving = Moving::new();
        for (path, guard) in paths.iter().zip(guards) {
            let log_dir = LogDir::open_locked(&host, path, guard, owner)?;
            let index = DirIndex(dirs.len());
            for one in log_dir.partitions().map_err(LogDirError::Fault)? {
                found.entry(one.partition).or_default().push(index);
            }
            for copy in log_dir.future_logs().map_err(LogDirError::Fault)? {
                let copies = moving.entry(copy.partition.clone()).or_default();
                copies.push((index, copy));
            }
            dirs.push(Dir {
                id: log_dir.id(),
                path: path.clone(),
                was_clean: log_dir.clean_shutdown().is_some(),
                log_dir: Mutex::new(log_dir),
            });
        }
        let placed = copies::one_each(&host, &paths, found, clock.wall()).map_err(DirsError::Several)?;
        // All of them can be used: from here on something is changed.
        for dir in &dirs {
            dir.log_dir
                .lock()
                .clear_clean_shutdown()
                .map_err(LogDirError::Fault)?;
        }
        let is_unclean = |dir: &DirIndex| !dirs[dir.0].was_clean;
        let to_recover = placed.values().filter(|dir| is_unclean(dir)).count();
        Ok(Dirs {
            host,
            clock,
            recovery: Arc::new(RecoveryProgress::of(to_recover)),
            recovery_written_ms: AtomicI64::new(0),
            rooms: Mutex::new(vec![Room::default(); dirs.len()]),
            missing: Mutex::default(),
            misplaced: Mutex::default(),
            another_misplaced: Notify::new(),
            checkpoints_due: Notify::new(),
            dirs,
            placed: Mutex::new(placed),
            moving: Mutex::new(moving),
            owners: Mutex::default(),
            cuts: Mutex::default(),
            failed: Mutex::default(),
            another_failed: Notify::new(),
            another_refused: Notify::new(),
        })
    }

    /// The directories' ids, in the configured order.
    pub fn ids(&self) -> Vec<DirectoryId> {
        self.dirs.iter().map(|dir| dir.id).collect()
    }

    /// The id of one.
    pub fn id(&self, dir: DirIndex) -> DirectoryId {
        self.dirs[dir.0].id
    }

    /// Where one is.
    pub fn path(&self, dir: DirIndex) -> &Path {
        &self.dirs[dir.0].path
    }

    /// The one that is called so in `log.dirs`.
    pub fn at(&self, path: &Path) -> Option<DirIndex> {
        self.dirs.iter().position(|dir| dir.path == path).map(DirIndex)
    }

    /// Every directory as it is now. Asks the disks.
    pub fn standings(&self) -> Vec<(DirIndex, Standing)> {
        let failed = self.failed.lock().clone();
        let standing = |(index, dir): (usize, &Dir)| {
            let works = !failed.contains(&DirIndex(index));
            let space = works.then(|| self.space(&dir.path)).flatten();
            let path = dir.path.clone();
            (DirIndex(index), Standing { path, space })
        };
        self.dirs.iter().enumerate().map(standing).collect()
    }

    fn space(&self, path: &Path) -> Option<DiskSpace> {
        let disk = &self.host.disk;
        Some(DiskSpace {
            total_bytes: disk.total_bytes(path).ok()?,
            free_bytes: disk.free_bytes(path).ok()?,
        })
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.dirs.len()
    }

    /// `what` could not be done, to `whom`. The one place where a fault of the disk is told, and where a directory fails
    /// because of it (L-55). A full disk is no failure: what was to be written is refused, and that is told once a minute.
    pub fn report(&self, dir: DirIndex, what: &'static str, whom: &dyn Display, fault: &LogFault) {
        let directory = self.dirs[dir.0].path.display();
        if let LogFault::DiskFull { .. } = fault {
            let told = self.rooms.lock()[dir.0].refused(self.now());
            self.another_refused.notify_one();
            match told {
                Some(refused) => error!(%directory, refused, last = what, %whom, %fault,
                    "the disk is full: writes are refused until there is room"),
                None => debug!(%directory, what, %whom, %fault, "refused on a full disk"),
            }
            return;
        }
        if let LogFault::Exhausted { .. } = fault {
            return self.ran_short(dir, what, whom, fault);
        }
        if self.has_failed(dir) {
            debug!(%directory, what, %whom, %fault, "in a directory that failed");
            return;
        }
        match fault.is_log_dir_failure() {
            true => {
                error!(what, %whom, %fault, "the disk failed");
                self.fail(dir);
            }
            false => error!(what, %whom, %fault, "the disk holds something else than was written"),
        }
    }

    /// A log was not closed in order: the next start looks at it again.
    pub fn was_not_closed(&self, dir: DirIndex) {
        self.missing.lock().insert((dir, "a log"));
    }

    /// The time on the core's clock.
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// A directory does not work any more.
    fn fail(&self, dir: DirIndex) {
        let mut failed = self.failed.lock();
        if !failed.contains(&dir) {
            failed.push(dir);
            error!(directory = %self.dirs[dir.0].path.display(), failed = failed.len(), of = self.dirs.len(),
                "a log directory is offline: its replicas stay out of service until the disk works and this broker is \
                restarted");
            self.another_failed.notify_one();
        }
    }

    /// Whether a directory does not work any more.
    pub fn has_failed(&self, dir: DirIndex) -> bool {
        self.failed.lock().contains(&dir)
    }

    /// Those that do not work any more.
    pub fn failed(&self) -> Vec<DirIndex> {
        self.failed.lock().clone()
    }

    /// Waits until one more directory does not work any more.
    pub async fn another_failed(&self) {
        self.another_failed.notified().await;
    }

    /// The machine that the logs live on.
    pub fn host(&self) -> &LogHost {
        &self.host
    }
}
