//! Downloaded batches, and the aborted transactions among them.
//!
//! A tiered segment's index lists all of these. A diskless segment can be flushed while a transaction is open, whose
//! marker is then in a later segment or still in the local log.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use ids::Offset;
use local_log::{AbortedTransaction, AbortedTxn, BatchBuffer, LogFault, ReadView};

use super::RemoteReader;
use crate::cache::RemoteError;
use crate::format::SegmentIndex;
use crate::mutants::{self, Mutant};

/// Batches of one remote segment, starting with the one that a reader asked for.
#[derive(Clone, Debug)]
pub struct RemoteBatches {
    pub buffer: BatchBuffer,
    /// The offset after the last batch.
    pub end: Offset,
    pub(crate) segment_end: Offset,
    pub(super) index: Arc<SegmentIndex>,
    pub(super) later_aborts: Vec<AbortedTxn>,
    /// The offset from which the local log may have further markers.
    pub(super) unflushed_from: Option<Offset>,
}

impl RemoteBatches {
    /// Completes the aborted transactions from the leader's log. Returns false if the read must be repeated with a newer
    /// image.
    ///
    /// # Errors
    /// I/O errors.
    pub fn add_unflushed_aborts(&mut self, log: &ReadView) -> Result<bool, LogFault> {
        let Some(from) = self.unflushed_from else {
            return Ok(true);
        };
        Ok(log
            .aborts_from(from, self.segment_end)?
            .map(|found| self.later_aborts.extend(found))
            .is_some())
    }

    /// Returns the aborted transactions that overlap the segment, in the order of their markers.
    pub fn aborted(&self) -> Cow<'_, [AbortedTxn]> {
        let mut aborted = Cow::from(&self.index.aborted[..]);
        for txn in &self.later_aborts {
            if aborted
                .last()
                .is_none_or(|last| last.last_offset < txn.last_offset)
            {
                aborted.to_mut().push(*txn);
            }
        }
        aborted
    }

    /// Returns the aborted transactions that overlap these offsets (F-8).
    pub fn aborted_transactions(&self, offsets: Range<Offset>) -> Vec<AbortedTransaction> {
        if mutants::is_selected(Mutant::RemoteAbortsOmitted) {
            return Vec::new();
        }
        self.aborted()
            .iter()
            .filter(|transaction| {
                offsets.start <= transaction.last_offset && transaction.first_offset < offsets.end
            })
            .map(|transaction| AbortedTransaction {
                producer: transaction.producer,
                first_offset: transaction.first_offset,
            })
            .collect()
    }

    /// Returns true if the segment has no further batch.
    pub(crate) fn ends_segment(&self) -> bool {
        self.index.chunks.last().is_none_or(|last| last.end <= self.end)
    }
}

impl RemoteReader<'_> {
    /// Returns the transactions that began below `offset` and that the segments from there on abort.
    pub(super) fn aborts_after(&mut self, offset: Offset) -> Result<Vec<AbortedTxn>, RemoteError> {
        let mut aborted = Vec::new();
        for segment in self.segments(|summary| {
            offset < summary.end && summary.aborted_from.is_some_and(|from| from < offset)
        })? {
            aborted.extend(
                self.index(&segment)?
                    .aborted
                    .iter()
                    .filter(|transaction| transaction.first_offset < offset),
            );
        }
        Ok(aborted)
    }
}
