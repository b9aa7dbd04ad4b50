//! A pack: small segments and manifests of many diskless partitions in one object.
//!
//! ```text
//! size of the directory u32 | "MRPK": list of manifests | size u32 | "MRPL": list of segments |
//! the items, each exactly as its own object would be
//! manifest or segment: topic ID | partition i32 | object ID | position after the directory u32 | size u32
//! ```
//! Pointers and manifests have the positions of the items. Only the recovery from a metadata rollback reads the directory,
//! and only the rebuild of a manifest reads the list of segments. Earlier releases neither write nor notice that list.

use bytes::{Buf, BufMut, Bytes};
use ids::PartitionId;
use metadata::remote_log::{ObjectId, ObjectRef, PackPosition};

use super::frame::{self, FormatError, get_id, get_partition, put_id, put_partition, to_u32};
use crate::keys::{ObjectKind, ObjectName};

const MAGIC: &[u8; 4] = b"MRPK";
const SEGMENTS_MAGIC: &[u8; 4] = b"MRPL";

/// A segment or a manifest that waits for its pack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackItem {
    pub partition: PartitionId,
    pub name: ObjectName,
    pub parts: Vec<Bytes>,
}

/// A manifest in a pack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackedManifest {
    pub partition: PartitionId,
    pub object: ObjectRef,
    pub position: PackPosition,
}

/// A segment in a pack, which is listed like a manifest.
pub type PackedSegment = PackedManifest;

/// The manifests in one pack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackDirectory(pub Vec<PackedManifest>);

impl PackItem {
    pub(crate) fn size_bytes(&self) -> u32 {
        to_u32(self.parts.iter().map(Bytes::len).sum::<usize>())
    }

    /// Returns the parts of a pack, and the position of each item in it. The items are not copied.
    pub(crate) fn encode_all(pack: ObjectId, items: Vec<Self>) -> (Vec<Bytes>, Vec<PackPosition>) {
        let starts = items.iter().scan(0, |end, item| {
            Some(std::mem::replace(end, add(*end, item.size_bytes())))
        });
        let placed: Vec<(&Self, u32)> = items.iter().zip(starts).collect();
        // The size of a list does not depend on the positions in it.
        let list_bytes = to_u32(encode_list(SEGMENTS_MAGIC, ObjectKind::Segment, &placed, 0).len());
        let directory = encode_list(MAGIC, ObjectKind::Manifest, &placed, list_bytes);
        let segments = encode_list(SEGMENTS_MAGIC, ObjectKind::Segment, &placed, list_bytes);
        let lists_bytes = add(to_u32(directory.len()), list_bytes);
        let positions = placed.iter().map(|(_, start)| PackPosition {
            pack,
            position: add(lists_bytes, *start),
        });
        let positions = positions.collect();
        let parts = [directory, segments]
            .into_iter()
            .chain(items.into_iter().flat_map(|item| item.parts));
        (parts.collect(), positions)
    }
}

fn add(position: u32, size_bytes: u32) -> u32 {
    to_u32(u64::from(position).saturating_add(size_bytes.into()))
}

/// Lists the items of one kind. The first item is `shift` bytes after the directory.
fn encode_list(magic: &[u8; 4], kind: ObjectKind, placed: &[(&PackItem, u32)], shift: u32) -> Bytes {
    let listed: Vec<_> = placed.iter().filter(|(item, _)| item.name.kind == kind).collect();
    frame::encode_directory(magic, &listed, |(item, start), out| {
        put_partition(item.partition, out);
        put_id(item.name.id, out);
        out.put_u32(add(shift, *start));
        out.put_u32(item.size_bytes());
    })
}

fn decode_list(
    magic: &[u8; 4],
    list: &[u8],
    pack: ObjectId,
    directory_bytes: u64,
) -> Result<Vec<PackedManifest>, FormatError> {
    frame::decode_directory(magic, list, |body| {
        let partition = get_partition(body)?;
        let id = get_id(body)?;
        let position = directory_bytes.saturating_add(body.try_get_u32()?.into());
        let position = position.try_into().map_err(|_| FormatError::Damaged)?;
        let size_bytes = body.try_get_u32()?;
        Ok(PackedManifest {
            partition,
            object: ObjectRef { id, size_bytes },
            position: PackPosition { pack, position },
        })
    })
}

impl PackDirectory {
    /// Decodes the directory at the start of a pack.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(pack: ObjectId, start: &[u8]) -> Result<Self, FormatError> {
        decode_list(MAGIC, start, pack, frame::directory_bytes(start)).map(Self)
    }

    /// Returns how many bytes from the start of a pack its two lists take, as far as `start` tells.
    pub(crate) fn lists_bytes(start: &[u8]) -> u64 {
        let directory_bytes = frame::directory_bytes(start);
        directory_bytes.saturating_add(segment_list(start).map_or(8, frame::directory_bytes))
    }

    /// Decodes the list of segments. It is empty in the packs of earlier releases.
    pub(crate) fn decode_segments(pack: ObjectId, start: &[u8]) -> Result<Vec<PackedSegment>, FormatError> {
        match segment_list(start) {
            Some(list) => decode_list(SEGMENTS_MAGIC, list, pack, frame::directory_bytes(start)),
            None => Ok(Vec::new()),
        }
    }
}

fn segment_list(start: &[u8]) -> Option<&[u8]> {
    let list = start.get(usize::try_from(frame::directory_bytes(start)).ok()?..)?;
    list.get(4..)?.starts_with(SEGMENTS_MAGIC).then_some(list)
}
