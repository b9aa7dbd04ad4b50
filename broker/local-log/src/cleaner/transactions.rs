//! Tracks transactions during a compaction pass (L-39), like Kafka's `CleanedTransactionMetadata`.
//!
//! This module must not hold the aborted transactions of the whole log in memory at once.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use wire::batch::BatchHeader;

use super::segment_reader::SourceSegment;
use crate::errors::LogFault;
use crate::segment::{AbortedTxn, Segment};
use ids::{Offset, ProducerId};

/// The result of this pass for the batches of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TxnBatches {
    /// No batches were left before this pass.
    NoneSeen,
    /// This pass deleted all batches.
    AllDeleted,
    /// At least one batch is retained, possibly only as a header.
    SomeRetained,
}

/// The state of a transaction at its marker.
#[derive(Clone, Copy, Debug)]
pub(super) struct EndedTxn {
    pub batches: TxnBatches,
    pub aborted: Option<AbortedTxn>,
}

#[derive(Clone, Debug)]
#[doc(alias = "CleanedTransactionMetadata")]
pub(super) struct CleanedTransactions {
    /// All segments of the log, because a marker may be far beyond the cleaned range.
    segments: Arc<[Arc<Segment>]>,
    /// The number of segments whose transaction index has been read.
    indexes_read: usize,
    /// Those indexes decide every transaction that starts below this offset.
    loaded_upto: Offset,
    aborted: BTreeMap<ProducerId, VecDeque<AbortedTxn>>,
    open: BTreeMap<ProducerId, TxnBatches>,
}

impl CleanedTransactions {
    pub(super) fn new(segments: Arc<[Arc<Segment>]>) -> CleanedTransactions {
        CleanedTransactions {
            segments,
            indexes_read: 0,
            loaded_upto: Offset::ZERO,
            aborted: BTreeMap::new(),
            open: BTreeMap::new(),
        }
    }

    /// Loads the aborted transactions for the next segment, whose files still exist.
    pub(super) fn enter_segment(&mut self, source: &SourceSegment) -> Result<(), LogFault> {
        while let Some(segment) = self.segments.get(self.indexes_read)
            && (segment.base < source.end || self.loaded_upto < source.end)
        {
            self.indexes_read += 1;
            if segment.base < source.segment.base {
                continue;
            }
            for entry in segment.txn_index.verified_entries()? {
                self.loaded_upto = self.loaded_upto.max(entry.last_stable);
                self.aborted.entry(entry.producer).or_default().push_back(entry);
            }
            segment.txn_index.release();
        }
        Ok(())
    }

    /// Returns true if a data batch belongs to an aborted transaction.
    pub(super) fn is_aborted(&mut self, header: &BatchHeader) -> bool {
        header.attributes.is_transactional()
            && self
                .next_aborted(header)
                .is_some_and(|entry| entry.first_offset.0 <= header.last_offset())
    }

    /// Records the decision for a data batch.
    pub(super) fn on_data_batch(&mut self, header: &BatchHeader, outcome: TxnBatches) {
        if header.attributes.is_transactional() {
            let so_far = self.open.entry(ProducerId(header.producer_id)).or_insert(outcome);
            *so_far = outcome.max(*so_far);
        }
    }

    /// Ends the transaction of a marker.
    pub(super) fn on_control_batch(&mut self, marker: &BatchHeader) -> EndedTxn {
        let producer = ProducerId(marker.producer_id);
        let aborted = self.next_aborted(marker);
        let aborted = aborted.filter(|entry| entry.last_offset.0 == marker.base_offset);
        if let Some(entries) = self.aborted.get_mut(&producer) {
            entries.pop_front_if(|entry| Some(*entry) == aborted);
            if entries.is_empty() {
                self.aborted.remove(&producer);
            }
        }
        EndedTxn {
            batches: self.open.remove(&producer).unwrap_or(TxnBatches::NoneSeen),
            aborted,
        }
    }

    /// Returns the first aborted transaction of the batch's producer that does not end before the batch.
    fn next_aborted(&mut self, header: &BatchHeader) -> Option<AbortedTxn> {
        let entries = self.aborted.get_mut(&ProducerId(header.producer_id))?;
        while entries
            .pop_front_if(|entry| entry.last_offset.0 < header.base_offset)
            .is_some()
        {}
        entries.front().copied()
    }
}
