//! A summary of a log, for choosing among several copies of it.
//!
//! This module must not change anything, or require the log to be intact.

use std::path::Path;

use host::{OpenMode, WallMs};

use crate::checkpoint;
use crate::files::{LogHost, PARTITION_METADATA, file_name, parse_file_name, read_text};
use crate::segment::{FileSizes, Segment};
use ids::{Offset, TopicId};

/// The facts that distinguish copies of a log. A field is `None` if it cannot be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogSummary {
    pub topic_id: Option<TopicId>,
    /// The log end offset.
    pub log_end: Option<Offset>,
    /// The modification time of the newest segment.
    pub modified: Option<WallMs>,
}

impl LogSummary {
    /// Reads the summary of the log in `dir`.
    #[must_use]
    pub fn read(host: &LogHost, dir: &Path) -> LogSummary {
        let newest = newest_segment(host, dir);
        let log_end = newest.and_then(|(base, sizes)| {
            Segment::on_disk(&host.disk, dir, base, sizes)
                .find_end_offset()
                .ok()?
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

/// Finds the newest segment. Its indexes are ignored because they are not needed and may be wrong.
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
