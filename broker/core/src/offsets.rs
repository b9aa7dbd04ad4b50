//! The log start offset, the log end offset and the high watermark, each as its own type.

use std::fmt;

use ids::{LeaderEpoch, Offset};

/// The first offset that may still be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogStart(pub Offset);

/// Where the next record will be written. An empty log has `start == end`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogEnd(pub Offset);

/// Everything below is held by every in-sync replica and may be shown to consumers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HighWatermark(pub Offset);

/// A leader epoch and the offset that follows its last record: an answer of the epoch history (L-51).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "OffsetAndEpoch")]
pub struct EpochEndOffset {
    /// The largest epoch of the history that is not above the one asked for.
    pub epoch: LeaderEpoch,
    /// Exclusive end of that epoch.
    pub end: Offset,
}

/// What the core must know of a log, in offsets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "LogOffsetSnapshot")]
pub struct LogOffsets {
    /// First readable offset.
    pub start: LogStart,
    /// Where the next record goes.
    pub end: LogEnd,
    /// The watermark as last saved or learned; never above `end`.
    pub high_watermark: HighWatermark,
}

impl LogOffsets {
    /// The facts of a log as the disk has them. A saved watermark that lies outside of the log (the tail was lost, or
    /// the start has moved since) is brought back into it.
    #[must_use]
    pub fn recovered(start: LogStart, end: LogEnd, checkpointed: HighWatermark) -> Self {
        assert!(
            start.0 <= end.0,
            "the log end offset is never below the log start offset"
        );
        Self {
            start,
            end,
            high_watermark: HighWatermark(checkpointed.0.max(start.0).min(end.0)),
        }
    }
}

impl fmt::Display for LogEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Display for HighWatermark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}
