//! What the owner of a log knows about the segment that is being written.

use host::WallMs;

use crate::config::LogConfig;
use crate::files::LogHost;

/// What the owner knows about the segment that is being written.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    /// Bytes since the last index entry.
    pub bytes_since_index: u32,
    pub roll_timestamp: RollTimestamp,
    /// When this process began to write it.
    pub created: WallMs,
    /// Taken off the time after which it is rolled.
    pub jitter_ms: u64,
    /// Bytes of a failed write may stand behind its end.
    pub has_partial_write: bool,
    /// Up to this byte it is on its way to the disk.
    pub written_back: u32,
}

/// What the age of a segment is counted from (L-12).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RollTimestamp {
    /// Its first batch was not looked at yet.
    Unknown,
    /// It has none.
    Empty,
    /// The largest time of its first batch.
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
