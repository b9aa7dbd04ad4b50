//! A remote segment: Kafka's record batches unchanged, then an index, and possibly a producer snapshot.
//!
//! ```text
//! "MRIX": list of chunks (size u32, end offset i64, max timestamp i64, CRC-32C u32) |
//!         list of aborted transactions (producer ID, first offset, last offset, last stable offset: i64 each)
//! "MRPS": the contents of a `.snapshot` file
//! ```

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use ids::{Offset, ProducerId};
use local_log::AbortedTxn;

use super::frame::{self, Decoded, FormatError, get_list, get_offset, get_range, put_list, require, to_u32};
use super::manifest::Summary;

pub(super) const INDEX_MAGIC: &[u8; 4] = b"MRIX";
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

impl Chunk {
    /// Returns the size of its batches.
    pub fn size_bytes(&self) -> u64 {
        self.positions.end.saturating_sub(self.positions.start)
    }

    /// Returns true if `batches` have this chunk unchanged. They start at `position` of the segment.
    pub(crate) fn is_intact(&self, batches: &[u8], position: u64) -> bool {
        self.positions.start.checked_sub(position).is_some_and(|start| {
            let chunk = get_range(batches, start..start.saturating_add(self.size_bytes()));
            chunk.map(crc32c::crc32c) == Ok(self.crc)
        })
    }

    /// Reads a chunk as if it were the first of its segment.
    fn get(body: &mut &[u8]) -> Decoded<Self> {
        let chunk = Self {
            positions: 0..body.try_get_u32()?.into(),
            end: get_offset(body)?,
            max_timestamp: body.try_get_i64()?,
            crc: body.try_get_u32()?,
        };
        require(chunk.size_bytes() > 0).map(|()| chunk)
    }
}

impl SegmentIndex {
    /// Returns the size of the encoded index with which `bytes` start.
    pub(super) fn encoded_size(bytes: &[u8]) -> Decoded<usize> {
        // The magic and the version come first, and the checksum last.
        let mut size: usize = 6;
        for item_bytes in [24, 32] {
            let count = bytes.get(size..).ok_or(FormatError::Damaged)?.try_get_u32()?;
            size = (count as usize)
                .saturating_mul(item_bytes)
                .saturating_add(size.saturating_add(4));
        }
        Ok(size.saturating_add(4))
    }

    /// Returns false if this is the index of another segment.
    pub(crate) fn matches(&self, segment: &Summary) -> bool {
        match self.chunks.last() {
            Some(last) => {
                last.positions.end == segment.size_bytes
                    && segment.start < last.end
                    && last.end <= segment.end
            }
            None => segment.size_bytes == 0,
        }
    }

    /// Encodes the index.
    pub fn encode(&self) -> Bytes {
        frame::encode(INDEX_MAGIC, |out| {
            put_list(out, &self.chunks, |chunk, out| {
                out.put_u32(to_u32(chunk.size_bytes()));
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
            let mut chunks = get_list(body, Chunk::get)?;
            let mut position: u64 = 0;
            for chunk in &mut chunks {
                chunk.positions = position..position.saturating_add(chunk.size_bytes());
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

pub(super) fn encode_snapshot(producer_snapshot: &[u8]) -> Bytes {
    if producer_snapshot.is_empty() {
        Bytes::new()
    } else {
        frame::encode(SNAPSHOT_MAGIC, |out| out.put_slice(producer_snapshot))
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
