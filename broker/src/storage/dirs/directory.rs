//! One log directory as others name it, and as an operator is told of it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use partition_log::{PartitionDir, TopicPartition};

/// Place of a directory in the configured list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirIndex(pub usize);

/// Copies of logs that an earlier process was moving, by what they are copies of.
pub(super) type FutureLogs = BTreeMap<TopicPartition, Vec<(DirIndex, PartitionDir)>>;

/// A directory as an operator is told of it.
#[derive(Clone, Debug)]
pub struct LogDirStatus {
    /// Where it is.
    pub path: PathBuf,
    /// The room on its disk; nothing where the directory, or the question, failed.
    pub space: Option<DiskSpace>,
}

/// The room on a disk.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    /// Of the whole file system.
    pub total_bytes: u64,
    /// What may still be written.
    pub free_bytes: u64,
}
