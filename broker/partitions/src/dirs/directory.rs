//! The index and status of one log directory.

use std::collections::BTreeMap;
use std::path::PathBuf;

use local_log::{PartitionDir, TopicPartition};

/// The position of a directory in `log.dirs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirIndex(pub usize);

/// The future logs that an earlier process left unfinished, by partition.
pub(super) type FutureLogs = BTreeMap<TopicPartition, Vec<(DirIndex, PartitionDir)>>;

/// The status of a log directory, as reported to operators.
#[derive(Clone, Debug)]
pub struct LogDirStatus {
    pub path: PathBuf,
    /// The disk space, or `None` if the directory is offline or the query failed.
    pub space: Option<DiskSpace>,
}

/// The total and free space of a file system.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    pub total_bytes: u64,
    pub free_bytes: u64,
    /// The free space that records must not take.
    pub reserved_bytes: u64,
}

impl DiskSpace {
    /// Returns the space that is left for records.
    pub const fn usable_bytes(&self) -> u64 {
        self.free_bytes.saturating_sub(self.reserved_bytes)
    }
}
