//! Fixtures for this crate's tests.

use std::path::PathBuf;
use std::sync::Arc;

use broker_partitions::dirs::LogDirs;
use host::{SimClock, SimDisk, WallMs};
use local_log::{DirOwner, LogHost};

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
    let locked = broker_partitions::dirs::lock(host, &[PathBuf::from("/logs")]).unwrap();
    Arc::new(LogDirs::open(locked, clock, &owner).unwrap())
}
