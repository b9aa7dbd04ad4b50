//! The options for opening a log, and the report of what recovery did.

use std::path::PathBuf;

use ids::{LeaderEpoch, Offset};

/// The checkpointed state of a log, from [`crate::LogDir::open_options`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpenOptions {
    /// Data below this offset is trusted, and data above it is checked. `None` after a clean shutdown, when nothing is
    /// checked (L-16, L-17).
    pub recover_from: Option<Offset>,
    /// The checkpointed log start offset (L-20).
    pub log_start: Offset,
    /// The checkpointed high watermark (L-23).
    pub high_watermark: Offset,
    /// The checkpointed first dirty offset (L-35).
    pub first_dirty_offset: Offset,
    /// True if the log had exactly `log_start` when it was closed cleanly. After a crash it may have been higher.
    pub is_log_start_exact: bool,
    /// The log end offset at a clean shutdown.
    pub closed_end: Option<Offset>,
    /// The partition's current leader epoch, if it is known. No batch can have a later one.
    pub leader_epoch: Option<LeaderEpoch>,
}

/// The recovery work done while opening a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenReport {
    /// Bytes of batches that were checked.
    pub scanned_bytes: u64,
    /// Segments whose indexes were rebuilt.
    pub rebuilt_segments: u32,
    /// Segments of which only the transaction index was rebuilt.
    pub rebuilt_txn_indexes: u32,
    /// True if `leader-epoch-checkpoint` disagreed with the batches.
    pub rebuilt_epochs: bool,
    /// Set if a damaged tail was truncated.
    pub truncated_tail: Option<TruncatedTail>,
    /// The files that keep the parts of that tail which may have intact batches.
    pub truncated_files: Vec<PathBuf>,
    /// The new paths of files that had a segment's name but cannot belong to this log.
    pub stray_files: Vec<PathBuf>,
}

/// A damaged tail that recovery removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TruncatedTail {
    /// The log end offset after the truncation.
    pub log_end: Offset,
    /// Bytes removed, later segments included.
    pub removed_bytes: u64,
    pub reason: String,
}
