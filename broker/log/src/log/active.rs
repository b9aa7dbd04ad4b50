//! What the owner of a log knows about the segment that is being written.

use host::WallMs;

use crate::config::LogConfig;
use crate::files::LogHost;

/// What the owner knows about the segment that is being written.
#[derive(Debug)]
pub(crate) struct Active {
    /// Bytes since the last index entry.
    pub since_index: u32,
    pub age_from: AgeFrom,
    /// When this process began to write it.
    pub created: WallMs,
    /// Taken off the time after which it is rolled.
    pub jitter_ms: u64,
    /// Bytes of a failed write may stand behind its end.
    pub torn: bool,
    /// Up to this byte it is on its way to the disk.
    pub written_back: u32,
}

/// What the age of a segment is counted from (L-12).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AgeFrom {
    /// Its first batch was not looked at yet.
    Unknown,
    /// It has none.
    Empty,
    /// The largest time of its first batch.
    Record(i64),
}

impl Active {
    pub(crate) fn new(host: &LogHost, config: &LogConfig, age_from: AgeFrom, created: WallMs) -> Active {
        let jitter_ms = host
            .entropy
            .below(config.segment_jitter_ms.min(config.segment_ms));
        Active {
            since_index: 0,
            age_from,
            created,
            jitter_ms,
            torn: false,
            written_back: 0,
        }
    }
}
