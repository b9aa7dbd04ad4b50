//! An object of a write-ahead log (WAL). An empty object is a seal.
//!
//! ```text
//! size of the directory u32 | "MRWD": list of slices | the batches of each slice
//! slice: topic ID | partition i32 | leader epoch i32 | start of the epoch i64 | log start i64 | high watermark i64 |
//!        first offset i64 | end offset i64 | size u32 | CRC-32C u32
//! ```

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use ids::{LeaderEpoch, Offset, PartitionId};

use super::frame::{self, Decoded, FormatError, get_offset, get_partition, put_partition, require};

const MAGIC: &[u8; 4] = b"MRWD";

/// Consecutive batches of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalSlice {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    /// Records of earlier leader epochs at or after this offset were never committed.
    pub epoch_start: Offset,
    /// The offsets that were committed when the slice was written. A takeover that cannot rebuild them has lost records.
    pub committed: Range<Offset>,
    pub offsets: Range<Offset>,
    pub size_bytes: u32,
    pub crc: u32,
}

/// An object that is ready for its upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalObject {
    pub bytes: Bytes,
    pub slices: Vec<WalSlice>,
    /// The partitions that were left out because their logs could not be read, with the reason.
    pub unreadable: Vec<(PartitionId, LeaderEpoch, String)>,
}

/// The slices of an object, each with the positions of its batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalDirectory(pub Vec<(WalSlice, Range<u64>)>);

impl WalObject {
    /// Encodes slices and their batches.
    pub fn new(parts: Vec<(WalSlice, Bytes)>) -> Self {
        let (slices, batches): (Vec<_>, Vec<Bytes>) = parts.into_iter().unzip();
        let directory = frame::encode_directory(MAGIC, &slices, WalSlice::put);
        let parts: Vec<Bytes> = [directory].into_iter().chain(batches).collect();
        Self {
            bytes: parts.concat().into(),
            slices,
            unreadable: Vec::new(),
        }
    }
}

impl WalDirectory {
    /// Decodes the directory at the start of an object.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(start: &[u8]) -> Result<Self, FormatError> {
        let mut position = frame::directory_bytes(start);
        let slices = frame::decode_directory(MAGIC, start, WalSlice::get)?;
        let located = slices.into_iter().map(|slice| {
            let positions = position..position.saturating_add(slice.size_bytes.into());
            position = positions.end;
            (slice, positions)
        });
        Ok(Self(located.collect()))
    }
}

impl WalSlice {
    fn put(&self, out: &mut Vec<u8>) {
        put_partition(self.partition, out);
        out.put_i32(self.leader_epoch.0);
        for offset in [
            self.epoch_start,
            self.committed.start,
            self.committed.end,
            self.offsets.start,
            self.offsets.end,
        ] {
            out.put_i64(offset.0);
        }
        out.put_u32(self.size_bytes);
        out.put_u32(self.crc);
    }

    fn get(body: &mut &[u8]) -> Decoded<Self> {
        let slice = Self {
            partition: get_partition(body)?,
            leader_epoch: LeaderEpoch(body.try_get_i32()?),
            epoch_start: get_offset(body)?,
            committed: get_offset(body)?..get_offset(body)?,
            offsets: get_offset(body)?..get_offset(body)?,
            size_bytes: body.try_get_u32()?,
            crc: body.try_get_u32()?,
        };
        require(!slice.offsets.is_empty() && slice.size_bytes > 0).map(|()| slice)
    }
}
