//! The owner's state of the active segment.

use host::WallMs;

use crate::config::LogConfig;
use crate::files::LogHost;

/// The owner's state of the active segment.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    /// Bytes since the last index entry.
    pub bytes_since_index: u32,
    pub roll_timestamp: RollTimestamp,
    /// The time when this process started to write the segment.
    pub created: WallMs,
    /// Subtracted from the roll time.
    pub jitter_ms: u64,
    /// True if bytes of a failed write may follow the segment's end, now or after a power loss.
    pub has_partial_write: bool,
    /// Writeback has been started up to this position.
    pub written_back: u32,
}

/// The timestamp from which a segment's age is counted (L-12).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RollTimestamp {
    /// The first batch has not been read yet.
    Unknown,
    /// The segment has no batch.
    Empty,
    /// The max timestamp of the first batch.
    Record(i64),
}

impl ActiveSegment {
    pub(crate) fn new(
        host: &LogHost,
        config: &LogConfig,
        roll_timestamp: RollTimestamp,
        created: WallMs,
    ) -> ActiveSegment {
        let jitter_ms = host
            .entropy
            .below(config.segment_jitter_ms.min(config.segment_ms));
        ActiveSegment {
            bytes_since_index: 0,
            roll_timestamp,
            created,
            jitter_ms,
            has_partial_write: false,
            written_back: 0,
        }
    }
}
