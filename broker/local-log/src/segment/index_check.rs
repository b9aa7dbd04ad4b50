//! Compares the offset and time indexes of a segment with its batches, front to back.

use std::collections::VecDeque;

use ids::Offset;
use wire::batch::BatchHeader;

use super::Segment;
use super::index::{IndexEntry, OffsetEntry, TimeEntry};
use crate::errors::LogFault;

/// The entries that no batch has confirmed yet.
#[derive(Default)]
pub(crate) struct IndexCheck {
    base: Offset,
    /// Kafka may index the last of several batches at the position of the first, so the two fields are confirmed separately.
    positions: VecDeque<u32>,
    offsets: VecDeque<u32>,
    times: VecDeque<TimeEntry>,
    last_indexed: u32,
    /// The longest distance between two entries, or the index interval.
    widest_bytes: u32,
    largest_batch_bytes: u32,
    indexed_timestamp: i64,
    max_timestamp: i64,
}

impl IndexCheck {
    pub(crate) fn new(segment: &Segment, interval_bytes: u32) -> Result<IndexCheck, LogFault> {
        let offsets: Vec<OffsetEntry> =
            parse(&segment.search_index(|all| &all.offsets, |index| index.bytes())?);
        let times: Vec<TimeEntry> = parse(&segment.search_index(|all| &all.times, |index| index.bytes())?);
        Ok(IndexCheck {
            base: segment.base,
            positions: offsets.iter().map(|entry| entry.position).collect(),
            offsets: offsets.iter().map(|entry| entry.relative).collect(),
            indexed_timestamp: times.last().map_or(-1, |entry| entry.timestamp),
            times: times.into(),
            last_indexed: 0,
            widest_bytes: interval_bytes,
            largest_batch_bytes: 0,
            max_timestamp: -1,
        })
    }

    pub(crate) fn on_batch(&mut self, position: u32, header: &BatchHeader) {
        let relative = header.base_offset - self.base.0..=header.last_offset() - self.base.0;
        if self.positions.pop_front_if(|next| *next == position).is_some() {
            self.widest_bytes = self.widest_bytes.max(position - self.last_indexed);
            self.last_indexed = position;
        }
        self.offsets
            .pop_front_if(|next| i64::from(*next) == *relative.end());
        self.max_timestamp = self.max_timestamp.max(header.max_timestamp);
        self.times.pop_front_if(|next| {
            relative.contains(&next.relative.into()) && next.timestamp == self.max_timestamp
        });
        self.largest_batch_bytes = self.largest_batch_bytes.max(header.size() as u32);
    }

    /// Returns what is wrong with the indexes of a closed segment of `size` bytes, after its last batch.
    pub(crate) fn problem(&self, size: u32) -> Option<&'static str> {
        let unindexed_bytes_max = 2 * u64::from(self.widest_bytes) + u64::from(self.largest_batch_bytes);
        if !self.positions.is_empty() || !self.offsets.is_empty() {
            Some("its offset index has a wrong entry")
        } else if !self.times.is_empty() {
            Some("its time index has a wrong entry")
        } else if unindexed_bytes_max < u64::from(size - self.last_indexed) {
            Some("its offset index ends early")
        } else if self.indexed_timestamp < self.max_timestamp {
            Some("its time index ends early")
        } else {
            None
        }
    }
}

fn parse<E: IndexEntry>(bytes: &[u8]) -> Vec<E> {
    bytes.chunks_exact(E::SIZE).map(E::read).collect()
}
