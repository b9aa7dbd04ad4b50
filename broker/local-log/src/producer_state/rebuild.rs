//! Rebuilds producer and transaction state from the batches of a log.
//!
//! An abort marker also adds an entry to its segment's transaction index.

use std::sync::Arc;

use wire::batch::{Batch, BatchHeader, EndTxnMarker};

use super::recent_batches::reload_recent_batches;
use super::recordless_txns::RecordlessTxns;
use super::{ProducerStateTable, TransactionResult};
use crate::errors::LogFault;
use crate::segment::{AbortedTxn, ReadAhead, ScanError, Segment};
use crate::types::CoordinatorEpoch;
use ids::Offset;

/// Replays all batches from `from` on into the producer state. Batches from `index_from` on also fill the transaction
/// indexes.
pub(crate) fn replay_from(
    segments: &[Arc<Segment>],
    producers: &mut ProducerStateTable,
    from: Offset,
    index_from: Offset,
) -> Result<(), LogFault> {
    reload_recent_batches(segments, producers, from)?;
    let mut recordless = RecordlessTxns::find(segments, producers, from)?;
    let first = segments
        .partition_point(|segment| segment.base <= from)
        .saturating_sub(1);
    for segment in &segments[first..] {
        let fault = |error: ScanError| error.into_fault();
        recordless.skip_to(producers, segment.base);
        let Some(start) = segment.find(from, segment.size()).map_err(fault)? else {
            continue;
        };
        // A replay that fills one index also passes later segments, whose indexes may be intact.
        let index_from = segment
            .txn_index
            .last_entry()?
            .map_or(index_from, |entry| entry.last_offset.next().max(index_from));
        let mut scanner = segment.scan(start.position, segment.size(), ReadAhead::Small)?;
        loop {
            let before = scanner.position();
            let Some(found) = scanner.next_header().map_err(fault)? else {
                break;
            };
            if found.header.base_offset < from.0 {
                continue;
            }
            recordless.on_batch(producers, &found.header);
            let marker = if found.header.attributes.is_control() {
                let mut marker_scanner = segment.scan(before as u32, segment.size(), ReadAhead::Small)?;
                marker_scanner
                    .next_batch()
                    .map_err(fault)?
                    .map(|(_, batch)| batch)
            } else {
                None
            };
            let index = (index_from.0 <= found.header.base_offset).then_some(&**segment);
            #[cfg(feature = "mutants")]
            let index = if crate::mutants::aborted_not_indexed_again() {
                None
            } else {
                index
            };
            replay(producers, &found.header, marker.as_ref(), index)?;
        }
    }
    Ok(())
}

/// Replays one batch into the producer state. An aborted transaction is added to the segment's transaction index.
pub(crate) fn replay(
    producers: &mut ProducerStateTable,
    header: &BatchHeader,
    marker: Option<&Batch>,
    index: Option<&Segment>,
) -> Result<(), LogFault> {
    if !header.attributes.is_control() {
        if header.producer_id >= 0 {
            producers.replay_data(header);
        }
        return Ok(());
    }
    let Some(marker) = marker.and_then(EndTxnMarker::from_batch) else {
        return Ok(());
    };
    let result = if marker.committed {
        TransactionResult::Committed
    } else {
        TransactionResult::Aborted
    };
    let completed = producers.replay_marker(header, result, CoordinatorEpoch(marker.coordinator_epoch));
    if let (Some(completed), Some(segment)) = (completed, index)
        && completed.result == TransactionResult::Aborted
    {
        segment.txn_index.append(AbortedTxn {
            producer: completed.producer,
            first_offset: completed.first_offset,
            last_offset: completed.last_offset,
            last_stable: producers
                .first_undecided_offset()
                .unwrap_or(completed.last_offset.next()),
        })?;
    }
    Ok(())
}
