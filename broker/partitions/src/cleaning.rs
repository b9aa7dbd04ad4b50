//! The log cleaner's requests to a lane, and the list of uncleanable logs.
//!
//! This module must not know how the cleaner picks logs or what a lane does.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::PartitionId;
use local_log::{
    CancelToken, CleanableRange, CleanerLimits, CleanerStats, CleaningError, CleaningPass, LogFault,
    ReplacedFiles, SegmentReplacement,
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::dirs::DirIndex;

/// The cleanable range of each compacted log of a lane.
pub type CleanableRanges = Vec<(PartitionId, Result<CleanableRange, LogFault>)>;

/// A step of a compaction pass. There is no reply if the partition is no longer on this broker.
pub enum CleaningStep {
    /// Starts the pass, if the log still needs one.
    Begin(
        CleanerLimits,
        oneshot::Sender<Result<Option<CleaningPass>, LogFault>>,
    ),
    /// Installs the cleaned segments. The replacement is returned, so that the lane does not close large files.
    Replace(
        SegmentReplacement,
        oneshot::Sender<(SegmentReplacement, Result<ReplacedFiles, CleaningError>)>,
    ),
    /// Finishes the pass.
    End(CancelToken, CleanerStats),
}

/// A log whose last compaction pass failed (L-43).
#[derive(Clone, Debug)]
pub struct UncleanableLog {
    pub dir: DirIndex,
    pub dirty_bytes: u64,
    /// The error and how to fix it.
    pub reason: Arc<str>,
}

/// This broker's uncleanable logs. An entry stays until the log is compacted or no longer needs compaction.
pub type UncleanableLogs = Mutex<BTreeMap<PartitionId, UncleanableLog>>;
