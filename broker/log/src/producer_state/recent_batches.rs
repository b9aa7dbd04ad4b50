//! Batches that a snapshot does not tell of, read again from the log.
//!
//! Kafka, and earlier versions of this program, write down the last batch of each producer only. After all replicas were stopped at
//! once to be replaced by this version, a client may send the ones before again, too. Must not: read more than a little of the log:
//! thousands of logs are opened in one start.

use std::sync::Arc;

use super::ProducerStateTable;
use crate::errors::LogFault;
use crate::segment::{ReadAhead, ScanError, Segment};
use ids::Offset;

/// How much of the log before the snapshot is looked at. Five batches of a client with its defaults have 80 KiB.
const MAX_SCAN_BYTES: u32 = 256 * 1024;

/// Completes what was loaded from a snapshot that stands at `at`.
pub(super) fn reload_recent_batches(
    segments: &[Arc<Segment>],
    producers: &mut ProducerStateTable,
    offset: Offset,
) -> Result<(), LogFault> {
    #[cfg(feature = "mutants")]
    if crate::mutants::orderly_stop_keeps_one_batch() {
        return Ok(());
    }
    if !producers.lacks_recent_batches() {
        return Ok(());
    }
    let before = segments.partition_point(|segment| segment.base < offset);
    let (mut parts, mut remaining) = (Vec::new(), MAX_SCAN_BYTES);
    for segment in segments[..before].iter().rev() {
        let end = match segment.find(offset, segment.size()) {
            Ok(location) => location.map_or(segment.size(), |location| location.position),
            Err(error) => return ignore_corruption(error),
        };
        let from = end.saturating_sub(remaining);
        let entry = segment
            .indexes()
            .offsets
            .last_where(|entry| entry.position <= from)?;
        let from = entry.map_or(0, |entry| entry.position);
        parts.push((segment, from, end));
        remaining = remaining.saturating_sub(end - from);
        if remaining == 0 {
            break;
        }
    }
    let mut found = ProducerStateTable::default();
    for (segment, from, end) in parts.into_iter().rev() {
        let mut scanner = segment.scan(from, end, ReadAhead::Small)?;
        loop {
            match scanner.next_header() {
                Ok(Some(batch)) if batch.header.attributes.is_control() => {}
                Ok(Some(batch)) => found.replay_data(&batch.header),
                Ok(None) => break,
                Err(error) => return ignore_corruption(error),
            }
        }
    }
    producers.fill_batches_from(&found);
    Ok(())
}

/// Whoever needs the damaged place tells of it; what is known without it is what the snapshot says.
fn ignore_corruption(error: ScanError) -> Result<(), LogFault> {
    match error {
        ScanError::Corrupt { .. } => Ok(()),
        ScanError::Fault(fault) => Err(fault),
    }
}
