//! What the batches of a log say of its producers and their transactions.
//!
//! A marker that aborts a transaction also goes into the index of its segment.

use std::ops::Range;
use std::sync::Arc;

use wire::batch::{Batch, BatchHeader, EndTxnMarker};

use super::recall::recall;
use super::{Producers, TransactionEnd};
use crate::errors::LogFault;
use crate::segment::{AbortedEntry, ReadAhead, ScanStop, Segment};
use crate::types::CoordinatorEpoch;
use ids::{Offset, ProducerId};

/// Tells the producers about all batches at or behind `from`; those at or behind `index_from` also fill the indexes of
/// aborted transactions.
pub(crate) fn replay_from(
    segments: &[Arc<Segment>],
    producers: &mut Producers,
    from: Offset,
    index_from: Offset,
) -> Result<(), LogFault> {
    recall(segments, producers, from)?;
    end_what_was_cleaned(segments, producers, from)?;
    let first = segments
        .partition_point(|segment| segment.base <= from)
        .saturating_sub(1);
    for segment in &segments[first..] {
        let fault = |stop: ScanStop| stop.into_fault();
        let Some(start) = segment.find(from, segment.size()).map_err(fault)? else {
            continue;
        };
        // A replay that fills one index passes the segments behind it too.
        let index_from = segment
            .aborted
            .newest()?
            .map_or(index_from, |entry| entry.last.next().max(index_from));
        let mut scanner = segment.scan(start.position, segment.size(), ReadAhead::Little)?;
        loop {
            let before = scanner.position();
            let Some(found) = scanner.next_header().map_err(fault)? else {
                break;
            };
            if found.header.base_offset < from.0 {
                continue;
            }
            let marker = match found.header.attributes.is_control() {
                false => None,
                true => {
                    let mut again = segment.scan(before as u32, segment.size(), ReadAhead::Little)?;
                    again.next_batch().map_err(fault)?.map(|(_, batch)| batch)
                }
            };
            let index = (index_from.0 <= found.header.base_offset).then_some(&**segment);
            #[cfg(feature = "mutants")]
            let index = index.filter(|_| !crate::mutants::aborted_not_indexed_again());
            replay(producers, &found.header, marker.as_ref(), index)?;
        }
    }
    Ok(())
}

/// A snapshot may be older than a cleaning, which took the batches of a transaction that was open then, and after them its marker.
/// Nothing would end that transaction any more.
fn end_what_was_cleaned(
    segments: &[Arc<Segment>],
    producers: &mut Producers,
    at: Offset,
) -> Result<(), LogFault> {
    for (first, id) in producers.open.clone() {
        if segments[0].base <= first
            && !has_batch_of(segments, id, first..at).map_err(ScanStop::into_fault)?
        {
            producers.close(id);
        }
    }
    Ok(())
}

fn has_batch_of(segments: &[Arc<Segment>], id: ProducerId, among: Range<Offset>) -> Result<bool, ScanStop> {
    let first = segments.partition_point(|segment| segment.base <= among.start) - 1;
    for segment in segments[first..]
        .iter()
        .take_while(|segment| segment.base < among.end)
    {
        let Some(start) = segment.find(among.start, segment.size())? else {
            continue;
        };
        let scanner = segment.scan(start.position, segment.size(), ReadAhead::Little);
        let mut scanner = scanner.map_err(ScanStop::Fault)?;
        while let Some(found) = scanner.next_header()?
            && found.header.base_offset < among.end.0
        {
            if found.header.producer_id == id.0 {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Tells the producers about a batch that is in the log; a transaction that it aborts goes into the segment's index.
pub(crate) fn replay(
    producers: &mut Producers,
    header: &BatchHeader,
    marker: Option<&Batch>,
    index: Option<&Segment>,
) -> Result<(), LogFault> {
    if !header.attributes.is_control() {
        if 0 <= header.producer_id {
            producers.replay_data(header);
        }
        return Ok(());
    }
    let Some(marker) = marker.and_then(EndTxnMarker::from_batch) else {
        return Ok(());
    };
    let how = match marker.committed {
        true => TransactionEnd::Committed,
        false => TransactionEnd::Aborted,
    };
    let ended = producers.replay_marker(header, how, CoordinatorEpoch(marker.coordinator_epoch));
    if let (Some(ended), Some(segment)) = (ended, index)
        && ended.how == TransactionEnd::Aborted
    {
        segment.aborted.append(AbortedEntry {
            producer: ended.producer,
            first: ended.first,
            last: ended.last,
            last_stable: producers.first_open().unwrap_or(ended.last.next()),
        })?;
    }
    Ok(())
}
