//! What a log looks like to somebody who must choose among several copies of it.
//!
//! Must not: change anything, or need the log to be whole.

use std::path::Path;

use host::{OpenMode, WallMs};

use crate::checkpoint;
use crate::files::{LogHost, PARTITION_METADATA, file_name, parse_file_name, read_text};
use crate::segment::{FileSizes, Segment, find_end_offset};
use ids::{Offset, TopicId};

/// What tells one copy of a log from another. What cannot be read is not known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogSummary {
    /// The topic that it was written for.
    pub topic_id: Option<TopicId>,
    /// Behind its last record.
    pub log_end: Option<Offset>,
    /// When its newest segment was last written to.
    pub modified: Option<WallMs>,
}

impl LogSummary {
    /// Looks at the log in a directory.
    #[must_use]
    pub fn read(host: &LogHost, dir: &Path) -> LogSummary {
        let newest = newest_segment(host, dir);
        let log_end = newest.and_then(|(base, sizes)| {
            find_end_offset(&Segment::on_disk(&host.disk, dir, base, sizes)).ok()?
        });
        let modified = newest.and_then(|(base, _)| {
            let file = host.disk.open(&dir.join(file_name(base, ".log")), OpenMode::Read);
            file.ok()?.modified().ok()
        });
        let metadata = read_text(host, &dir.join(PARTITION_METADATA)).ok().flatten();
        LogSummary {
            topic_id: metadata.and_then(|text| checkpoint::parse_partition_metadata(&text)),
            log_end,
            modified,
        }
    }
}

/// Its indexes are left out: what they say is not needed, and need not be right.
fn newest_segment(host: &LogHost, dir: &Path) -> Option<(Offset, FileSizes)> {
    let entries = host.disk.list(dir).ok()?;
    let segments = entries.iter().filter_map(|entry| {
        let sizes = FileSizes {
            log: u32::try_from(entry.size_bytes).ok()?,
            ..FileSizes::default()
        };
        Some((parse_file_name(&entry.name, ".log")?, sizes))
    });
    segments.max_by_key(|(base, _)| *base)
}
