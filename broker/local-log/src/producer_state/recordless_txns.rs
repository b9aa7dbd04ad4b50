//! Keeps a finished transaction from reopening when the producer state is rebuilt from an old snapshot.
//!
//! A snapshot may show a transaction as open whose records, and then whose marker, were removed later. The replay finds
//! nothing that ends it. Compaction never passes an open transaction, so any sign of compaction after the snapshot proves
//! that it has ended. A transaction that still has a record also still has its marker.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use ids::{Offset, ProducerId};
use wire::batch::BatchHeader;

use super::ProducerStateTable;
use crate::errors::LogFault;
use crate::segment::{ReadAhead, ScanError, Segment};

/// The open transactions of which a replay has found no batch in the log so far.
pub(super) struct RecordlessTxns {
    producers: BTreeSet<ProducerId>,
    /// The offset of the next batch, unless something was removed.
    expected: Offset,
}

impl RecordlessTxns {
    /// Examines the open transactions of the snapshot at `offset`.
    pub(super) fn find(
        segments: &[Arc<Segment>],
        producers: &ProducerStateTable,
        offset: Offset,
    ) -> Result<Self, LogFault> {
        let mut recordless = BTreeSet::new();
        for (first, id) in &producers.ongoing_txns {
            #[cfg(feature = "mutants")]
            if *first < segments[0].base && crate::mutants::finished_transaction_reopens() {
                continue;
            }
            match has_producer_batch(segments, *id, *first..offset) {
                Ok(false) => {
                    recordless.insert(*id);
                }
                // The damaged batch may be one of the transaction's.
                Ok(true) | Err(ScanError::Corrupt { .. }) => {}
                Err(ScanError::Fault(fault)) => return Err(fault),
            }
        }
        Ok(Self {
            producers: recordless,
            expected: offset,
        })
    }

    /// Closes the transactions if records are missing before `offset`.
    pub(super) fn skip_to(&mut self, producers: &mut ProducerStateTable, offset: Offset) {
        if self.expected < offset {
            self.close(producers);
        }
    }

    /// Examines the next batch, before it is replayed.
    pub(super) fn on_batch(&mut self, producers: &mut ProducerStateTable, header: &BatchHeader) {
        self.skip_to(producers, Offset(header.base_offset));
        if header.record_count == 0 {
            self.close(producers);
        }
        self.producers.remove(&ProducerId(header.producer_id));
        self.expected = Offset(header.last_offset()).next();
    }

    fn close(&mut self, producers: &mut ProducerStateTable) {
        for id in std::mem::take(&mut self.producers) {
            producers.close_txn(id);
        }
    }
}

fn has_producer_batch(
    segments: &[Arc<Segment>],
    id: ProducerId,
    range: Range<Offset>,
) -> Result<bool, ScanError> {
    let first = segments
        .partition_point(|segment| segment.base <= range.start)
        .saturating_sub(1);
    for segment in segments[first..]
        .iter()
        .take_while(|segment| segment.base < range.end)
    {
        let Some(start) = segment.find(range.start, segment.size())? else {
            continue;
        };
        let scanner = segment.scan(start.position, segment.size(), ReadAhead::Small);
        let mut scanner = scanner.map_err(ScanError::Fault)?;
        while let Some(found) = scanner.next_header()?
            && found.header.base_offset < range.end.0
        {
            if found.header.producer_id == id.0 {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
