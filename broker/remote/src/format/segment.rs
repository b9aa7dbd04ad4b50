//! A remote segment: Kafka's record batches unchanged, then an index, and possibly a producer snapshot.
//!
//! ```text
//! "MRIX": list of chunks (size u32, end offset i64, max timestamp i64, CRC-32C u32) |
//!         list of aborted transactions (producer ID, first offset, last offset, last stable offset: i64 each)
//! "MRPS": the contents of a `.snapshot` file
//! ```

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use ids::{Offset, PartitionId, ProducerId};
use metadata::remote::ObjectId;
use partition_log::{AbortedTxn, BatchBuffer, LeaderEpochCache, LogExcerpt};

use super::frame::{self, Decoded, FormatError, get_list, get_offset, put_list, require};
use super::manifest::{SegmentEntry, Summary};
use crate::keys::ObjectKind;

const INDEX_MAGIC: &[u8; 4] = b"MRIX";
const SNAPSHOT_MAGIC: &[u8; 4] = b"MRPS";

/// The index of a remote segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentIndex {
    pub chunks: Vec<Chunk>,
    /// Every aborted transaction that overlaps the segment, as far as it was known when the segment was written.
    pub aborted: Vec<AbortedTxn>,
}

/// Whole batches that are downloaded and verified together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    pub positions: Range<u64>,
    /// The offset after its last batch.
    pub end: Offset,
    pub max_timestamp: i64,
    /// Unlike a batch's checksum, this covers offsets and leader epochs too.
    pub crc: u32,
}

/// The upload of one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyJob {
    pub partition: PartitionId,
    pub id: ObjectId,
    /// The first argument of [`partition_log::ReadView::excerpt`].
    pub from: Offset,
    /// The second argument of [`partition_log::ReadView::excerpt`].
    pub max_bytes: u32,
    pub chunk_bytes: u32,
    /// Earlier segments may have been written while a transaction was open.
    pub is_diskless: bool,
}

/// A segment that is ready to be added to a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedSegment {
    pub entry: SegmentEntry,
    pub epochs: LeaderEpochCache,
}

impl CopyJob {
    /// Returns the key of the object.
    pub fn key(&self) -> String {
        ObjectKind::Segment.named(self.id).key(self.partition)
    }

    /// Returns the parts of the object, and its description. The batches are not copied.
    pub fn encode(&self, excerpt: LogExcerpt) -> (Vec<Bytes>, CopiedSegment) {
        let chunks = split_into_chunks(&BatchBuffer(excerpt.batches.clone()), self.chunk_bytes);
        let max_timestamp = chunks.iter().map(|chunk| chunk.max_timestamp).max().unwrap_or(-1);
        let ended_here = excerpt
            .aborted
            .iter()
            .filter(|it| self.is_diskless && it.last_offset < excerpt.offsets.end);
        let aborted_from = ended_here
            .map(|it| it.first_offset)
            .min()
            .filter(|it| *it < excerpt.offsets.start);
        let index = SegmentIndex {
            chunks,
            aborted: excerpt.aborted,
        }
        .encode();
        let snapshot = match excerpt.producer_snapshot.is_empty() {
            true => Bytes::new(),
            false => frame::encode(SNAPSHOT_MAGIC, |out| out.put_slice(&excerpt.producer_snapshot)),
        };
        let entry = SegmentEntry {
            id: self.id,
            summary: Summary {
                start: excerpt.offsets.start,
                end: excerpt.offsets.end,
                size_bytes: excerpt.batches.len() as u64,
                segments: 1,
                max_timestamp,
                largest_timestamp: if 0 <= max_timestamp {
                    max_timestamp
                } else {
                    excerpt.largest_timestamp
                },
                aborted_from,
            },
            index_bytes: index.len() as u32,
            snapshot_bytes: snapshot.len() as u32,
        };
        (
            vec![excerpt.batches, index, snapshot],
            CopiedSegment {
                entry,
                epochs: excerpt.epochs,
            },
        )
    }
}

fn split_into_chunks(batches: &BatchBuffer, chunk_bytes: u32) -> Vec<Chunk> {
    let (mut chunks, mut start, mut max_timestamp) = (Vec::new(), 0, -1);
    for (position, header) in batches.headers() {
        let end = position + header.size();
        max_timestamp = header.max_timestamp.max(max_timestamp);
        if chunk_bytes as usize <= end - start || end == batches.0.len() {
            chunks.push(Chunk {
                positions: start as u64..end as u64,
                end: Offset(header.last_offset()).next(),
                max_timestamp,
                crc: crc32c::crc32c(&batches.0[start..end]),
            });
            (start, max_timestamp) = (end, -1);
        }
    }
    chunks
}

impl Chunk {
    /// Returns the size of its batches.
    pub fn size_bytes(&self) -> u64 {
        self.positions.end - self.positions.start
    }

    /// Reads a chunk as if it were the first of its segment.
    fn get(body: &mut &[u8]) -> Decoded<Self> {
        let chunk = Self {
            positions: 0..body.try_get_u32()?.into(),
            end: get_offset(body)?,
            max_timestamp: body.try_get_i64()?,
            crc: body.try_get_u32()?,
        };
        require(0 < chunk.size_bytes()).map(|()| chunk)
    }
}

impl SegmentIndex {
    /// Encodes the index.
    pub fn encode(&self) -> Bytes {
        frame::encode(INDEX_MAGIC, |out| {
            put_list(out, &self.chunks, |chunk, out| {
                out.put_u32(chunk.size_bytes() as u32);
                out.put_i64(chunk.end.0);
                out.put_i64(chunk.max_timestamp);
                out.put_u32(chunk.crc);
            });
            put_list(out, &self.aborted, |txn, out| {
                for field in [
                    txn.producer.0,
                    txn.first_offset.0,
                    txn.last_offset.0,
                    txn.last_stable.0,
                ] {
                    out.put_i64(field);
                }
            });
        })
    }

    /// Decodes an index.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        frame::decode(INDEX_MAGIC, bytes, |body| {
            let (mut chunks, mut position) = (get_list(body, Chunk::get)?, 0);
            for chunk in &mut chunks {
                chunk.positions = position..position + chunk.size_bytes();
                position = chunk.positions.end;
            }
            require(chunks.is_sorted_by(|one, next| one.end < next.end))?;
            let aborted = get_list(body, |body| {
                Ok(AbortedTxn {
                    producer: ProducerId(body.try_get_i64()?),
                    first_offset: get_offset(body)?,
                    last_offset: get_offset(body)?,
                    last_stable: get_offset(body)?,
                })
            })?;
            Ok(Self { chunks, aborted })
        })
    }
}

/// Returns the producer snapshot in a segment's last part.
///
/// # Errors
/// The part is damaged or has an unknown version.
pub fn decode_snapshot(bytes: &Bytes) -> Result<Bytes, FormatError> {
    frame::decode(SNAPSHOT_MAGIC, bytes, |body| {
        Ok(bytes.slice_ref(std::mem::take(body)))
    })
}
