//! An object of a write-ahead log (WAL). An empty object is a seal.
//!
//! ```text
//! size of the directory u32 | "MRWD": list of slices | the batches of each slice
//! slice: topic ID | partition i32 | leader epoch i32 | start of the epoch i64 | log start i64 | high watermark i64 |
//!        first offset i64 | end offset i64 | size u32 | CRC-32C u32
//! ```

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use ids::{LeaderEpoch, Offset, PartitionId, PartitionIndex, TopicId, Uuid};

use super::frame::{self, Decoded, FormatError, get_list, get_offset, put_list, require};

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
        let directory = frame::encode(MAGIC, |out| put_list(out, &slices, WalSlice::put));
        let size = (directory.len() as u32).to_be_bytes();
        let parts: Vec<&[u8]> = [&size[..], &directory]
            .into_iter()
            .chain(batches.iter().map(|it| &it[..]))
            .collect();
        Self {
            bytes: parts.concat().into(),
            slices,
            unreadable: Vec::new(),
        }
    }
}

impl WalDirectory {
    /// Returns how many bytes from the start of an object [`Self::decode`] needs.
    pub fn size_bytes(start: &[u8]) -> u64 {
        4 + start
            .first_chunk()
            .map_or(0, |size| u64::from(u32::from_be_bytes(*size)))
    }

    /// Decodes the directory at the start of an object.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(start: &[u8]) -> Result<Self, FormatError> {
        let mut position = Self::size_bytes(start);
        let directory = start.get(4..position as usize).ok_or(FormatError::Damaged)?;
        let slices = frame::decode(MAGIC, directory, |body| get_list(body, WalSlice::get))?;
        let located = slices.into_iter().map(|slice| {
            let positions = position..position + u64::from(slice.size_bytes);
            position = positions.end;
            (slice, positions)
        });
        Ok(Self(located.collect()))
    }
}

impl WalSlice {
    fn put(&self, out: &mut Vec<u8>) {
        out.put_slice(&self.partition.topic.0.to_bytes());
        out.put_i32(self.partition.index.0);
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
            partition: PartitionId {
                topic: TopicId(Uuid::from_bytes(body.try_get_u128()?.to_be_bytes())),
                index: PartitionIndex(body.try_get_i32()?),
            },
            leader_epoch: LeaderEpoch(body.try_get_i32()?),
            epoch_start: get_offset(body)?,
            committed: get_offset(body)?..get_offset(body)?,
            offsets: get_offset(body)?..get_offset(body)?,
            size_bytes: body.try_get_u32()?,
            crc: body.try_get_u32()?,
        };
        require(!slice.offsets.is_empty() && 0 < slice.size_bytes).map(|()| slice)
    }
}
