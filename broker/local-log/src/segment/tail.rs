//! Reads the batches after a segment's last index entry to find its end offset and max timestamp.

use super::scan::ReadAhead;
use super::{MaxTimestamp, Segment};
use crate::errors::LogFault;
use ids::Offset;

/// Returns the end offset of the last segment of a cleanly closed log, or `None` if the segment changed after it was
/// closed.
pub(crate) fn find_end_offset(segment: &Segment) -> Result<Option<Offset>, LogFault> {
    let size = segment.size();
    let entry = segment.indexes().offsets.last()?;
    let position = entry.map_or(0, |entry| entry.position);
    if size <= position && size > 0 {
        return Ok(None);
    }
    segment.scan(position, size, ReadAhead::Small)?.end(segment.base)
}

/// Returns the max timestamp of a segment whose index may not cover its last batches.
pub(crate) fn find_max_timestamp(segment: &Segment) -> Result<MaxTimestamp, LogFault> {
    let mut max_time = segment.max_timestamp()?;
    let position = segment
        .indexes()
        .offsets
        .last()?
        .map_or(0, |entry| entry.position);
    let mut scanner = segment.scan(position, segment.size(), ReadAhead::Small)?;
    while let Some(found) = scanner.next_header().map_err(|error| error.into_fault())? {
        if max_time.timestamp < found.header.max_timestamp {
            let offset = Offset(found.header.last_offset());
            max_time = MaxTimestamp {
                timestamp: found.header.max_timestamp,
                offset,
            };
        }
    }
    Ok(max_time)
}
