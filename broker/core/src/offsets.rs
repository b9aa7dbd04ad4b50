//! The log start offset, the log end offset and the high watermark, each as its own type.

use std::fmt;

use ids::{LeaderEpoch, Offset};

/// The first offset that may still be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogStart(pub Offset);

/// The offset of the next record to be written. An empty log has `start == end`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogEnd(pub Offset);

/// The high watermark. Every in-sync replica has the records below it, and consumers may read them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HighWatermark(pub Offset);

/// A leader epoch and the offset after its last record: the result of a leader epoch cache lookup (L-51).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "OffsetAndEpoch")]
pub struct EpochEndOffset {
    /// The largest known epoch that is not above the requested one.
    pub epoch: LeaderEpoch,
    /// Exclusive end of that epoch.
    pub end: Offset,
}

/// The offsets of a log that the core needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "LogOffsetSnapshot")]
pub struct LogOffsets {
    pub start: LogStart,
    pub end: LogEnd,
    /// The last checkpointed or learned high watermark. Never above `end`.
    pub high_watermark: HighWatermark,
}

impl LogOffsets {
    /// Returns the offsets of a log recovered from disk. The checkpointed high watermark is clamped to the log, because
    /// the tail may have been lost or the start may have moved.
    #[must_use]
    pub fn recovered(start: LogStart, end: LogEnd, checkpointed: HighWatermark) -> Self {
        assert!(
            start.0 <= end.0,
            "the log end offset must not be below the log start offset"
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
