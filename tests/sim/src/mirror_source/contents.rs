//! Decodes a keyed log, and finds the outcome of each record from the transaction markers.

use std::collections::BTreeMap;

use ids::Offset;
use wire::batch::{Batch, EndTxnMarker};

/// Far above the size of any batch in the simulation.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The value of each key.
pub type KeyValues = BTreeMap<String, String>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Committed,
    Aborted,
    Open,
}

pub(super) enum Entry {
    Record {
        key: String,
        value: Option<String>,
        outcome: Outcome,
        /// The offset of the marker that has ended its transaction.
        marker: Option<i64>,
    },
    Marker,
}

/// Returns the records and markers with their offsets.
pub(super) fn entries(batches: &[Batch]) -> Vec<(i64, Entry)> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut next_markers = BTreeMap::new();
    let mut entries = Vec::new();
    for batch in batches.iter().rev() {
        let offset = batch.header.base_offset;
        if let Some(marker) = EndTxnMarker::from_batch(batch) {
            next_markers.insert(batch.header.producer_id, (offset, marker.committed));
            entries.push((offset, Entry::Marker));
            continue;
        }
        let marker = next_markers.get(&batch.header.producer_id);
        let outcome = match marker {
            Some((_, true)) => Outcome::Committed,
            Some((_, false)) => Outcome::Aborted,
            None if batch.header.attributes.is_transactional() => Outcome::Open,
            None => Outcome::Committed,
        };
        let body = batch.body(BODY_BYTES_MAX).expect("the batch is not compressed");
        if let Some(Ok(record)) = batch.records(&body).next() {
            let entry = Entry::Record {
                key: text(record.key.unwrap_or_default()),
                value: record.value.map(text),
                outcome,
                marker: marker.map(|(offset, _)| *offset),
            };
            entries.push((offset, entry));
        }
    }
    entries.reverse();
    entries
}

/// Returns what a `read_committed` consumer builds from `start` on, once the open transactions are aborted.
#[must_use]
pub fn committed_state(batches: &[Batch], start: Offset) -> KeyValues {
    let mut state = KeyValues::new();
    for (offset, entry) in entries(batches) {
        if let Entry::Record {
            key,
            value,
            outcome: Outcome::Committed,
            ..
        } = entry
            && start.0 <= offset
        {
            match value {
                Some(value) => state.insert(key, value),
                None => state.remove(&key),
            };
        }
    }
    state
}
