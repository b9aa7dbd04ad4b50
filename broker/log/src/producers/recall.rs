//! Batches that a snapshot does not tell of, read again from the log.
//!
//! Kafka, and earlier versions of this program, write down the last batch of each producer only. After all replicas were stopped at
//! once to be replaced by this version, a client may send the ones before again, too. Must not: read more than a little of the log:
//! thousands of logs are opened in one start.

use std::sync::Arc;

use super::Producers;
use crate::errors::LogFault;
use crate::segment::{ReadAhead, ScanStop, Segment};
use ids::Offset;

/// How much of the log before the snapshot is looked at. Five batches of a client with its defaults have 80 KiB.
const RECALLED_BYTES: u32 = 256 * 1024;

/// Completes what was loaded from a snapshot that stands at `at`.
pub(super) fn recall(
    segments: &[Arc<Segment>],
    producers: &mut Producers,
    at: Offset,
) -> Result<(), LogFault> {
    #[cfg(feature = "mutants")]
    if crate::mutants::orderly_stop_keeps_one_batch() {
        return Ok(());
    }
    if !producers.lack_batches() {
        return Ok(());
    }
    let before = segments.partition_point(|segment| segment.base < at);
    let (mut parts, mut left) = (Vec::new(), RECALLED_BYTES);
    for segment in segments[..before].iter().rev() {
        let end = match segment.find(at, segment.size()) {
            Ok(place) => place.map_or(segment.size(), |place| place.position),
            Err(stop) => return tolerated(stop),
        };
        let from = end.saturating_sub(left);
        let entry = segment
            .lookups()
            .offsets
            .last_where(|entry| entry.position <= from)?;
        let from = entry.map_or(0, |entry| entry.position);
        parts.push((segment, from, end));
        left = left.saturating_sub(end - from);
        if left == 0 {
            break;
        }
    }
    let mut found = Producers::default();
    for (segment, from, end) in parts.into_iter().rev() {
        let mut scanner = segment.scan(from, end, ReadAhead::Little)?;
        loop {
            match scanner.next_header() {
                Ok(Some(batch)) if batch.header.attributes.is_control() => {}
                Ok(Some(batch)) => found.replay_data(&batch.header),
                Ok(None) => break,
                Err(stop) => return tolerated(stop),
            }
        }
    }
    producers.complete_from(&found);
    Ok(())
}

/// Whoever needs the damaged place tells of it; what is known without it is what the snapshot says.
fn tolerated(stop: ScanStop) -> Result<(), LogFault> {
    match stop {
        ScanStop::Bad { .. } => Ok(()),
        ScanStop::Fault(fault) => Err(fault),
    }
}
