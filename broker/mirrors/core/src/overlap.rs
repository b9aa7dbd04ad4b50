//! Compares the last batch of the local log with the batch that the source has at its offsets.
//!
//! The local log has this cluster's leader epochs, so a new leader cannot query the source where their logs diverge. A source
//! that has truncated below the local log end offset has lost the last batch too, so comparing that one is enough.

use bytes::Bytes;
use ids::Offset;
use local_log::mirrored_header;
use wire::batch::{Batch, BatchBuilder, BatchHeader};

/// The result of the comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overlap {
    Same,
    /// The source's compaction has removed the batch.
    Removed,
    Different,
}

/// Compares `last` with the first batch of a fetch at its base offset.
pub(crate) fn compare(last: &BatchHeader, fetched: &Batch) -> Overlap {
    if last.last_offset() < fetched.header.base_offset {
        return Overlap::Removed;
    }
    let source = mirrored_header(fetched);
    // Compaction, on either side, keeps these fields and changes the others.
    let identity = |header: &BatchHeader| {
        let producer = (header.producer_id, header.producer_epoch, header.base_sequence);
        (
            header.base_offset,
            header.last_offset_delta,
            producer,
            header.attributes.is_control(),
        )
    };
    let is_compacted = |header: &BatchHeader| {
        header.record_count <= header.last_offset_delta || header.attributes.has_delete_horizon()
    };
    if identity(last) == identity(&source)
        && (last.crc == source.crc || is_compacted(last) || is_compacted(&source))
    {
        Overlap::Same
    } else {
        Overlap::Different
    }
}

/// Returns a batch without records that ends at `end`. It takes a log and its replicas to the offsets of an empty source.
pub(crate) fn placeholder(end: Offset) -> Bytes {
    BatchBuilder::empty_at(end.0 - 1)
}

/// Returns true if the source cannot be expected to have this batch.
pub(crate) fn is_placeholder(header: &BatchHeader) -> bool {
    header.record_count == 0 && header.producer_id < 0
}
