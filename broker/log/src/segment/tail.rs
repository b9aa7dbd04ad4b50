//! What the batches behind the last index entry say of a segment.

use super::scan::ReadAhead;
use super::{Segment, TimePeak};
use crate::errors::LogFault;
use ids::Offset;

/// Where the last segment of a cleanly closed log ends; `None` if it is not as it was closed.
pub(crate) fn find_end(segment: &Segment) -> Result<Option<Offset>, LogFault> {
    let size = segment.size();
    let entry = segment.lookups().offsets.last()?;
    let position = entry.map_or(0, |entry| entry.position);
    if size <= position && 0 < size {
        return Ok(None);
    }
    segment.scan(position, size, ReadAhead::Little)?.end(segment.base)
}

/// The largest time of a segment whose index may end before the last batches.
pub(crate) fn find_peak(segment: &Segment) -> Result<TimePeak, LogFault> {
    let mut peak = segment.peak()?;
    let position = segment
        .lookups()
        .offsets
        .last()?
        .map_or(0, |entry| entry.position);
    let mut scanner = segment.scan(position, segment.size(), ReadAhead::Little)?;
    while let Some(found) = scanner.next_header().map_err(|stop| stop.into_fault())? {
        if peak.timestamp < found.header.max_timestamp {
            let offset = Offset(found.header.last_offset());
            peak = TimePeak {
                timestamp: found.header.max_timestamp,
                offset,
            };
        }
    }
    Ok(peak)
}
