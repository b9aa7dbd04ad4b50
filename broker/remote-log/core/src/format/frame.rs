//! The frame around every part of an object, except for the record batches.
//!
//! ```text
//! magic, 4 bytes | format version u16 | body | CRC-32C u32 of all that precedes it
//! ```
//! All numbers are big-endian. A list is a u32 count followed by its items.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes, TryGetError};
use ids::{MetadataOffset, Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use metadata::remote_log::ObjectId;

/// The reason why bytes from the store cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    #[error("is missing")]
    Missing,
    #[error("is damaged")]
    Damaged,
    #[error("has format version {0}, which needs a newer release")]
    UnknownVersion(u16),
    #[error("has records that the leader's log lacks")]
    NotInLocalLog,
    /// The object may be intact, for example in an archive.
    #[error("cannot be read: {0}")]
    Refused(String),
}

impl From<TryGetError> for FormatError {
    fn from(_: TryGetError) -> Self {
        Self::Damaged
    }
}

pub(super) type Decoded<T> = Result<T, FormatError>;

pub(super) fn encode(magic: &[u8; 4], write_body: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    encode_version(magic, 1, write_body)
}

pub(super) fn encode_version(magic: &[u8; 4], version: u16, write_body: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let mut out = magic.to_vec();
    out.put_u16(version);
    write_body(&mut out);
    out.put_u32(crc32c::crc32c(&out));
    out.into()
}

pub(super) fn decode<T>(
    magic: &[u8; 4],
    bytes: &[u8],
    read_body: impl FnOnce(&mut &[u8]) -> Decoded<T>,
) -> Decoded<T> {
    decode_versions(magic, 1, bytes, |_, body| read_body(body))
}

pub(super) fn decode_versions<T>(
    magic: &[u8; 4],
    version_max: u16,
    bytes: &[u8],
    read_body: impl FnOnce(u16, &mut &[u8]) -> Decoded<T>,
) -> Decoded<T> {
    let (checked, crc) = bytes.split_last_chunk().ok_or(FormatError::Damaged)?;
    require(crc32c::crc32c(checked) == u32::from_be_bytes(*crc))?;
    let mut body = checked.strip_prefix(magic).ok_or(FormatError::Damaged)?;
    let version = body.try_get_u16()?;
    if !(1..=version_max).contains(&version) {
        return Err(FormatError::UnknownVersion(version));
    }
    let decoded = read_body(version, &mut body)?;
    require(body.is_empty()).map(|()| decoded)
}

/// Encodes the directory with which a WAL object or a pack starts: its size as u32, and then a framed list.
pub(super) fn encode_directory<T>(magic: &[u8; 4], items: &[T], put: impl Fn(&T, &mut Vec<u8>)) -> Bytes {
    let directory = encode(magic, |out| put_list(out, items, put));
    [&to_u32(directory.len()).to_be_bytes(), &directory[..]]
        .concat()
        .into()
}

/// Returns how many bytes from the start of a WAL object or a pack its directory takes.
pub fn directory_bytes(start: &[u8]) -> u64 {
    let size = start.first_chunk().copied().map_or(0, u32::from_be_bytes);
    u64::from(size).saturating_add(4)
}

pub(super) fn decode_directory<T>(
    magic: &[u8; 4],
    start: &[u8],
    get: impl Fn(&mut &[u8]) -> Decoded<T>,
) -> Decoded<Vec<T>> {
    let directory = get_range(start, 4..directory_bytes(start))?;
    decode(magic, directory, |body| get_list(body, get))
}

/// Returns the bytes at positions that an object has named.
pub(super) fn get_range(bytes: &[u8], positions: Range<u64>) -> Decoded<&[u8]> {
    let index = |position| usize::try_from(position).map_err(|_| FormatError::Damaged);
    let range = index(positions.start)?..index(positions.end)?;
    bytes.get(range).ok_or(FormatError::Damaged)
}

/// Converts a size, a count or a position within one object.
///
/// # Panics
/// If it does not fit. Objects are written under limits far below that, and a cut number would make one unreadable.
pub(super) fn to_u32(number: impl TryInto<u32>) -> u32 {
    let converted = number.try_into().ok();
    converted.expect("an object must be smaller than 4 GiB")
}

pub(super) fn require(condition: bool) -> Decoded<()> {
    if condition {
        Ok(())
    } else {
        Err(FormatError::Damaged)
    }
}

pub(super) fn put_list<T>(out: &mut Vec<u8>, items: &[T], put: impl Fn(&T, &mut Vec<u8>)) {
    out.put_u32(to_u32(items.len()));
    items.iter().for_each(|item| put(item, out));
}

/// The list grows with the items that were read, so a wrong count allocates nothing.
pub(super) fn get_list<T>(body: &mut &[u8], get: impl Fn(&mut &[u8]) -> Decoded<T>) -> Decoded<Vec<T>> {
    let mut items = Vec::new();
    for _ in 0..body.try_get_u32()? {
        items.push(get(body)?);
    }
    items.shrink_to_fit();
    Ok(items)
}

pub(super) fn get_offset(body: &mut &[u8]) -> Decoded<Offset> {
    let offset = body.try_get_i64()?;
    require(offset >= 0).map(|()| Offset(offset))
}

/// Reads a number for which −1 means none.
pub(super) fn get_optional(body: &mut &[u8]) -> Decoded<Option<i64>> {
    Ok(Some(body.try_get_i64()?).filter(|value| *value >= 0))
}

pub(super) fn put_id(id: ObjectId, out: &mut Vec<u8>) {
    out.put_i64(id.written_at.0);
    out.put_u64(id.random);
}

pub(super) fn get_id(body: &mut &[u8]) -> Decoded<ObjectId> {
    Ok(ObjectId {
        written_at: MetadataOffset(body.try_get_i64()?),
        random: body.try_get_u64()?,
    })
}

pub(super) fn put_partition(partition: PartitionId, out: &mut Vec<u8>) {
    out.put_slice(&partition.topic.0.to_bytes());
    out.put_i32(partition.index.0);
}

pub(super) fn get_partition(body: &mut &[u8]) -> Decoded<PartitionId> {
    Ok(PartitionId {
        topic: TopicId(Uuid::from_bytes(body.try_get_u128()?.to_be_bytes())),
        index: PartitionIndex(body.try_get_i32()?),
    })
}
