//! Log directories on a disk in memory, for tests.
#![allow(clippy::unwrap_used)]

use std::path::PathBuf;
use std::sync::Arc;

use host::{SimClock, SimDisk, WallMs};
use local_log::{DirOwner, LogHost};

use super::LogDirs;

/// Opens one log directory on the disk.
pub fn dirs_on(disk: &SimDisk) -> Arc<LogDirs> {
    let host = LogHost {
        disk: Arc::new(disk.clone()),
        entropy: Arc::new(host::SeededEntropy::new(1)),
    };
    let owner = DirOwner {
        cluster_id: "a cluster".to_owned(),
        node_id: 1,
    };
    let clock = Arc::new(SimClock::new(WallMs(1_000_000)));
    let locked = crate::dirs::lock(host, &[PathBuf::from("/logs")]).unwrap();
    Arc::new(LogDirs::open(locked, clock, &owner).unwrap())
}
