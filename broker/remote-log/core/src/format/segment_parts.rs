//! A whole remote segment in memory. Consecutive ones can be joined without copying or reading their batches.

use std::ops::Range;

use bytes::Bytes;
use ids::Offset;
use local_log::{BatchBuffer, LogExcerpt, RestartPoint};
use metadata::remote_log::ObjectId;

use super::frame::{Decoded, get_range, require, to_u32};
use super::manifest::{SegmentEntry, Summary};
use super::segment::{Chunk, SegmentIndex, decode_snapshot, encode_snapshot};
use crate::mutants::{self, Mutant};

#[derive(Clone, Debug)]
pub(crate) struct SegmentParts {
    pub summary: Summary,
    batches: Vec<Bytes>,
    index: SegmentIndex,
    producer_snapshot: Bytes,
}

impl SegmentParts {
    pub(crate) fn from_excerpt(excerpt: &LogExcerpt, chunk_bytes: u32) -> Self {
        let chunks = split_into_chunks(&BatchBuffer(excerpt.batches.clone()), chunk_bytes);
        let max_timestamp = chunks.iter().map(|chunk| chunk.max_timestamp).max().unwrap_or(-1);
        let Range { start, end } = excerpt.offsets;
        let ended_here = excerpt
            .aborted
            .iter()
            .filter(|transaction| transaction.last_offset < end);
        Self {
            summary: Summary {
                start,
                end,
                size_bytes: excerpt.batches.len() as u64,
                segments: 1,
                max_timestamp,
                largest_timestamp: if max_timestamp >= 0 {
                    max_timestamp
                } else {
                    excerpt.largest_timestamp
                },
                aborted_from: ended_here
                    .map(|transaction| transaction.first_offset)
                    .min()
                    .filter(|first_offset| *first_offset < start),
            },
            batches: vec![excerpt.batches.clone()],
            index: SegmentIndex {
                chunks,
                aborted: excerpt.aborted.clone(),
            },
            producer_snapshot: excerpt.producer_snapshot.clone(),
        }
    }

    /// Returns a segment that has no batch, and only holds the producer snapshot at its end.
    pub(crate) fn without_records(offsets: Range<Offset>, producer_snapshot: Bytes) -> Self {
        Self::with_batches(offsets, Bytes::new(), producer_snapshot)
    }

    /// Returns a segment for lost offsets at the end of a log. Its empty batch moves consumers to the end offset.
    pub(crate) fn for_gap(offsets: Range<Offset>) -> Self {
        let BatchBuffer(batches) = BatchBuffer::empty_batch(Offset(offsets.end.0.saturating_sub(1)));
        Self::with_batches(offsets, batches, RestartPoint::empty_producer_snapshot())
    }

    fn with_batches(offsets: Range<Offset>, batches: Bytes, producer_snapshot: Bytes) -> Self {
        let excerpt = LogExcerpt {
            offsets,
            batches,
            largest_timestamp: -1,
            aborted: Vec::new(),
            epochs: Default::default(),
            producer_snapshot,
        };
        Self::from_excerpt(&excerpt, u32::MAX)
    }

    /// Verifies every byte of a downloaded segment.
    pub(crate) fn decode(entry: &SegmentEntry, object: &Bytes) -> Decoded<Self> {
        let part = |range: Range<u64>| get_range(object, range).map(|bytes| object.slice_ref(bytes));
        let batches = part(0..entry.summary.size_bytes)?;
        let index = SegmentIndex::decode(&part(entry.index_range())?)?;
        require(
            index.matches(&entry.summary) && index.chunks.iter().all(|chunk| chunk.is_intact(&batches, 0)),
        )?;
        Ok(Self {
            summary: entry.summary,
            batches: vec![batches],
            index,
            producer_snapshot: if entry.has_snapshot() {
                decode_snapshot(&part(entry.snapshot_range())?)?
            } else {
                Bytes::new()
            },
        })
    }

    /// Joins this segment and the next one.
    pub(crate) fn followed_by(mut self, next: Self) -> Self {
        let shift = self.summary.size_bytes;
        let boundary = self.summary.end;
        self.index
            .chunks
            .extend(next.index.chunks.into_iter().map(|chunk| Chunk {
                positions: chunk.positions.start.saturating_add(shift)
                    ..chunk.positions.end.saturating_add(shift),
                ..chunk
            }));
        // A transaction that ends after the boundary overlaps the next segment, whose index is the one to list it.
        self.index
            .aborted
            .retain(|transaction| transaction.last_offset < boundary);
        self.index.aborted.extend(next.index.aborted);
        self.index
            .aborted
            .retain(|_| !mutants::is_selected(Mutant::MergeOmitsAborts));
        self.batches.extend(next.batches);
        let joined = self.summary.followed_by(next.summary);
        Self {
            summary: Summary {
                segments: 1,
                aborted_from: joined.aborted_from.filter(|from| *from < joined.start),
                ..joined
            },
            producer_snapshot: next.producer_snapshot,
            ..self
        }
    }

    /// Returns the parts of the object, and its entry in a manifest.
    pub(crate) fn encode(self, id: ObjectId) -> (Vec<Bytes>, SegmentEntry) {
        let index = self.index.encode();
        let snapshot = encode_snapshot(&self.producer_snapshot);
        let entry = SegmentEntry {
            id,
            summary: self.summary,
            index_bytes: to_u32(index.len()),
            snapshot_bytes: to_u32(snapshot.len()),
            packed: None,
        };
        (self.batches.into_iter().chain([index, snapshot]).collect(), entry)
    }
}

fn split_into_chunks(batches: &BatchBuffer, chunk_bytes: u32) -> Vec<Chunk> {
    let mut chunks = Vec::new();
    let mut start = 0;
    let mut max_timestamp = -1;
    for (position, header) in batches.headers() {
        let end = position.saturating_add(header.size());
        max_timestamp = header.max_timestamp.max(max_timestamp);
        if chunk_bytes as usize <= end.saturating_sub(start) || end == batches.0.len() {
            chunks.push(Chunk {
                positions: start as u64..end as u64,
                end: Offset(header.last_offset()).next(),
                max_timestamp,
                crc: crc32c::crc32c(&batches.0[start..end]),
            });
            start = end;
            max_timestamp = -1;
        }
    }
    chunks
}
