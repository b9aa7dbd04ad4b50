//! What is known of a log before it is opened, and what opening it did.

use std::path::PathBuf;

use ids::Offset;

/// What is known about a log before it is opened; [`crate::LogDir::open_options`] gives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenOptions {
    /// Everything before is trusted and everything behind is checked; `None` after a clean shutdown, when nothing
    /// is (L-16, L-17).
    pub recover_from: Option<Offset>,
    /// First offset that may be read, as last checkpointed (L-20).
    pub log_start: Offset,
    /// Watermark as last checkpointed (L-23).
    pub high_watermark: Offset,
    /// How far it was compacted, as last checkpointed (L-35).
    pub first_dirty_offset: Offset,
}

/// What opening a log did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenReport {
    /// Bytes of batches that were checked.
    pub scanned_bytes: u64,
    /// Segments whose indexes were built anew.
    pub rebuilt_segments: u32,
    /// Segments of which only the index of aborted transactions was.
    pub rebuilt_txn_indexes: u32,
    /// What was cut off, if the tail was bad.
    pub truncated_tail: Option<TruncatedTail>,
    /// Files with the name of a segment that no segment of this log can be, as they are called now.
    pub stray_files: Vec<PathBuf>,
}

/// A damaged tail that recovery removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TruncatedTail {
    /// The log ends here now.
    pub log_end: Offset,
    /// Bytes removed, later segments included.
    pub removed_bytes: u64,
    /// What was wrong.
    pub reason: String,
}
