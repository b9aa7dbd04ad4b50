//! What a walk through a log knows of the transactions that it meets (L-39).
//!
//! Must not: hold the aborted transactions of the whole log at a time.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use wire::batch::BatchHeader;

use super::walk::Source;
use crate::errors::LogFault;
use crate::segment::{AbortedEntry, Segment};
use ids::{Offset, ProducerId};

/// What became of the batches of a transaction in this walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Batches {
    /// There were none any more.
    NoneMet,
    /// They went.
    AllGone,
    /// One stays, if only as a header.
    SomeStay,
}

/// A transaction at its marker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ended {
    pub batches: Batches,
    pub aborted: Option<AbortedEntry>,
}

#[derive(Clone, Debug)]
pub(super) struct Transactions {
    /// All of the log: a marker may stand far behind what is cleaned.
    segments: Arc<[Arc<Segment>]>,
    /// How many of their indexes were read.
    read: usize,
    /// Every transaction that begins before this is decided in them.
    known_before: Offset,
    aborted: BTreeMap<ProducerId, VecDeque<AbortedEntry>>,
    open: BTreeMap<ProducerId, Batches>,
}

impl Transactions {
    pub(super) fn of(segments: Arc<[Arc<Segment>]>) -> Transactions {
        Transactions {
            segments,
            read: 0,
            known_before: Offset::ZERO,
            aborted: BTreeMap::new(),
            open: BTreeMap::new(),
        }
    }

    /// The walk comes to this segment, which still has its files.
    pub(super) fn enter(&mut self, source: &Source) -> Result<(), LogFault> {
        while let Some(segment) = self.segments.get(self.read)
            && (segment.base < source.end || self.known_before < source.end)
        {
            self.read += 1;
            if segment.base < source.segment.base {
                continue;
            }
            for entry in segment.aborted.entries()? {
                self.known_before = self.known_before.max(entry.last_stable);
                self.aborted.entry(entry.producer).or_default().push_back(entry);
            }
            segment.aborted.release();
        }
        Ok(())
    }

    /// Whether a batch of records belongs to a transaction that was aborted.
    pub(super) fn is_aborted(&mut self, header: &BatchHeader) -> bool {
        let next = header
            .attributes
            .is_transactional()
            .then(|| self.next_aborted(header));
        next.flatten()
            .is_some_and(|entry| entry.first.0 <= header.last_offset())
    }

    /// A batch of records was met.
    pub(super) fn met(&mut self, header: &BatchHeader, became: Batches) {
        if header.attributes.is_transactional() {
            let so_far = self.open.entry(ProducerId(header.producer_id)).or_insert(became);
            *so_far = became.max(*so_far);
        }
    }

    /// A marker was met.
    pub(super) fn ended(&mut self, marker: &BatchHeader) -> Ended {
        let producer = ProducerId(marker.producer_id);
        let aborted = self.next_aborted(marker);
        let aborted = aborted.filter(|entry| entry.last.0 == marker.base_offset);
        if let Some(entries) = self.aborted.get_mut(&producer) {
            entries.pop_front_if(|entry| Some(*entry) == aborted);
            if entries.is_empty() {
                self.aborted.remove(&producer);
            }
        }
        Ended {
            batches: self.open.remove(&producer).unwrap_or(Batches::NoneMet),
            aborted,
        }
    }

    /// The first aborted transaction of a batch's producer that does not end before the batch.
    fn next_aborted(&mut self, header: &BatchHeader) -> Option<AbortedEntry> {
        let entries = self.aborted.get_mut(&ProducerId(header.producer_id))?;
        while entries
            .pop_front_if(|entry| entry.last.0 < header.base_offset)
            .is_some()
        {}
        entries.front().copied()
    }
}
