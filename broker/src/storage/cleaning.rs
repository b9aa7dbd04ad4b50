//! What the cleaner asks of a lane, and the logs that it cannot clean.
//!
//! Must not: know how the cleaner chooses, or what a lane does.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::PartitionId;
use parking_lot::Mutex;
use partition_log::{
    CancelToken, CleanableRange, CleanerLimits, CleanerStats, CleaningError, CleaningPass, LogFault,
    ReplacedFiles, SegmentReplacement,
};
use tokio::sync::oneshot;

use super::dirs::DirIndex;

/// How much there is to clean in each log of a lane whose policy compacts.
pub type CleanableRanges = Vec<(PartitionId, Result<CleanableRange, LogFault>)>;

/// A step of one cleaning. Nothing comes back where there is no such partition here any more.
pub enum CleaningStep {
    /// Hand it out, if it is still due.
    Begin(
        CleanerLimits,
        oneshot::Sender<Result<Option<CleaningPass>, LogFault>>,
    ),
    /// Put these segments in place. They come back, so that the lane closes no large file.
    Replace(
        SegmentReplacement,
        oneshot::Sender<(SegmentReplacement, Result<ReplacedFiles, CleaningError>)>,
    ),
    /// It is over.
    End(CancelToken, CleanerStats),
}

/// A log whose last cleaning failed (L-43).
#[derive(Clone, Debug)]
pub struct UncleanableLog {
    /// Where it lies.
    pub dir: DirIndex,
    /// What waits to be cleaned in it.
    pub dirty_bytes: u64,
    /// What went wrong, and what helps.
    pub reason: Arc<str>,
}

/// Those of this broker, until they are cleaned or have nothing to clean any more.
pub type UncleanableLogs = Mutex<BTreeMap<PartitionId, UncleanableLog>>;
