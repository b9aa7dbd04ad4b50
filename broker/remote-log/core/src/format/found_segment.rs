//! Describes a segment from its bytes alone, for when no manifest lists it.

use std::ops::Range;

use bytes::Bytes;
use ids::{LeaderEpoch, Offset};
use local_log::{BatchBuffer, LeaderEpochCache};
use metadata::remote_log::ObjectId;

use super::copy_job::CopiedSegment;
use super::frame::{Decoded, FormatError, get_range, require, to_u32};
use super::manifest::{SegmentEntry, Summary};
use super::segment::{INDEX_MAGIC, SegmentIndex, decode_snapshot, encode_snapshot};

/// An intact segment.
#[derive(Clone, Debug)]
pub(crate) struct FoundSegment {
    pub id: ObjectId,
    /// From the first batch to the last, which compaction may have left short of the segment's bounds. Empty if there is
    /// no batch.
    pub offsets: Range<Offset>,
    pub size_bytes: u64,
    pub epochs: LeaderEpochCache,
    index_bytes: u32,
    snapshot_bytes: u32,
    max_timestamp: i64,
    /// The lowest first offset of the transactions that are aborted within the segment.
    first_aborted: Option<Offset>,
}

impl FoundSegment {
    /// Verifies every byte of a whole object.
    pub(crate) fn decode(id: ObjectId, object: &Bytes) -> Decoded<Self> {
        require(u32::try_from(object.len()).is_ok())?;
        let mut epochs = LeaderEpochCache::default();
        let mut start = None;
        let mut batch_bytes = 0;
        for (position, header) in BatchBuffer(object.clone()).headers() {
            if object[position..].starts_with(INDEX_MAGIC) {
                break;
            }
            let epoch = LeaderEpoch(header.partition_leader_epoch);
            require(header.base_offset >= 0)?;
            if epoch.0 >= 0 && epochs.latest() < Some(epoch) {
                let _ = epochs.assign(epoch, Offset(header.base_offset));
            }
            start = start.or(Some(Offset(header.base_offset)));
            batch_bytes = position.saturating_add(header.size());
        }
        let (batches, rest) = object.split_at(batch_bytes);
        let (index, snapshot) = rest
            .split_at_checked(SegmentIndex::encoded_size(rest)?)
            .ok_or(FormatError::Damaged)?;
        let index_bytes = to_u32(index.len());
        let index = SegmentIndex::decode(index)?;
        let last = index.chunks.last();
        require(last.map_or(0, |chunk| chunk.positions.end) == batch_bytes as u64)?;
        require(index.chunks.iter().all(|chunk| chunk.is_intact(batches, 0)))?;
        if !snapshot.is_empty() {
            decode_snapshot(&object.slice_ref(snapshot))?;
        }
        let end = last.map_or(Offset::ZERO, |chunk| chunk.end);
        let ended_here = index.aborted.iter().filter(|txn| txn.last_offset < end);
        Ok(Self {
            id,
            offsets: start.unwrap_or(end)..end,
            size_bytes: batch_bytes as u64,
            epochs,
            index_bytes,
            snapshot_bytes: to_u32(snapshot.len()),
            max_timestamp: index
                .chunks
                .iter()
                .map(|chunk| chunk.max_timestamp)
                .max()
                .unwrap_or(-1),
            first_aborted: ended_here.map(|txn| txn.first_offset).min(),
        })
    }

    pub(crate) fn has_snapshot(&self) -> bool {
        self.snapshot_bytes > 0
    }

    /// Returns the parts of a copy of `object` that ends with a snapshot without producers, and changes this description
    /// to match the copy. The segment must have no snapshot.
    pub(crate) fn copy_with_snapshot(&mut self, id: ObjectId, object: Bytes) -> Vec<Bytes> {
        self.id = id;
        let snapshot = encode_snapshot(&local_log::RestartPoint::empty_producer_snapshot());
        self.snapshot_bytes = to_u32(snapshot.len());
        vec![object, snapshot]
    }

    /// Returns a copy of `object` without the batches that end before `start`, and changes this description to match it.
    pub(crate) fn copy_from(&mut self, start: Offset, id: ObjectId, object: &Bytes) -> Decoded<Bytes> {
        // The object is checked again, because it gets new checksums.
        let original = Self::decode(self.id, object)?;
        let batches = object.slice_ref(get_range(object, 0..original.size_bytes)?);
        let (index, snapshot) = object[batches.len()..].split_at(original.index_bytes as usize);
        let first = BatchBuffer(batches.clone())
            .headers()
            .find(|(_, header)| start.0 <= header.last_offset());
        let position = first.map_or(batches.len(), |(position, _)| position);
        let mut index = SegmentIndex::decode(index)?;
        index
            .chunks
            .retain(|chunk| (position as u64) < chunk.positions.end);
        if let Some(chunk) = index.chunks.first_mut() {
            chunk.positions.start = position as u64;
            chunk.crc = crc32c::crc32c(get_range(&batches, chunk.positions.clone())?);
        }
        let copy = Bytes::from([&batches[position..], &index.encode(), snapshot].concat());
        *self = Self {
            first_aborted: self.first_aborted,
            ..Self::decode(id, &copy)?
        };
        Ok(copy)
    }

    /// Returns the manifest entry for the offsets from `start` on. Batches without timestamps age from `wall_ms`.
    pub(crate) fn to_entry(&self, start: Offset, wall_ms: i64) -> CopiedSegment {
        let summary = Summary {
            start,
            end: self.offsets.end,
            size_bytes: self.size_bytes,
            segments: 1,
            max_timestamp: self.max_timestamp,
            largest_timestamp: if self.max_timestamp >= 0 {
                self.max_timestamp
            } else {
                wall_ms
            },
            aborted_from: self.first_aborted.filter(|first| *first < start),
        };
        CopiedSegment {
            entry: SegmentEntry {
                id: self.id,
                summary,
                index_bytes: self.index_bytes,
                snapshot_bytes: self.snapshot_bytes,
                packed: None,
            },
            epochs: self.epochs.clone(),
        }
    }

    /// Drops what only the manifest of a diskless partition has. Its format version needs that feature level.
    pub(crate) fn into_tiered(self) -> Self {
        Self {
            first_aborted: None,
            ..self
        }
    }
}
