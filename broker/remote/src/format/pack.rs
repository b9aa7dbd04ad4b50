//! A pack: small segments and manifests of many diskless partitions in one object.
//!
//! ```text
//! size of the directory u32 | "MRPK": list of manifests | the items, each exactly as its own object would be
//! manifest: topic ID | partition i32 | object ID | position after the directory u32 | size u32
//! ```
//! Pointers and manifests have the positions of the items. Only the recovery from a metadata rollback reads the directory.

use bytes::{Buf, BufMut, Bytes};
use ids::PartitionId;
use metadata::remote::{ObjectId, ObjectRef, PackPosition};

use super::frame::{self, FormatError, get_id, get_partition, put_id, put_partition};
use crate::keys::{ObjectKind, ObjectName};

const MAGIC: &[u8; 4] = b"MRPK";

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

/// The manifests in one pack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackDirectory(pub Vec<PackedManifest>);

impl PackItem {
    pub(crate) fn size_bytes(&self) -> u32 {
        self.parts.iter().map(|part| part.len() as u32).sum()
    }

    /// Returns the parts of a pack, and the position of each item in it. The items are not copied.
    pub(crate) fn encode_all(pack: ObjectId, items: Vec<Self>) -> (Vec<Bytes>, Vec<PackPosition>) {
        let starts = items.iter().scan(0, |end, item| {
            Some(std::mem::replace(end, *end + item.size_bytes()))
        });
        let is_manifest = |(item, _): &(&Self, u32)| item.name.kind == ObjectKind::Manifest;
        let manifests: Vec<_> = items.iter().zip(starts.clone()).filter(is_manifest).collect();
        let directory = frame::encode_directory(MAGIC, &manifests, |(item, start), out| {
            put_partition(item.partition, out);
            put_id(item.name.id, out);
            out.put_u32(*start);
            out.put_u32(item.size_bytes());
        });
        let positions = starts.map(|start| PackPosition {
            pack,
            position: directory.len() as u32 + start,
        });
        let positions = positions.collect();
        let parts = [directory]
            .into_iter()
            .chain(items.into_iter().flat_map(|item| item.parts));
        (parts.collect(), positions)
    }
}

impl PackDirectory {
    /// Decodes the directory at the start of a pack.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(pack: ObjectId, start: &[u8]) -> Result<Self, FormatError> {
        let manifests = frame::decode_directory(MAGIC, start, |body| {
            let (partition, id) = (get_partition(body)?, get_id(body)?);
            let position = frame::directory_bytes(start) + u64::from(body.try_get_u32()?);
            let (position, size_bytes) = (
                position.try_into().map_err(|_| FormatError::Damaged)?,
                body.try_get_u32()?,
            );
            Ok(PackedManifest {
                partition,
                object: ObjectRef { id, size_bytes },
                position: PackPosition { pack, position },
            })
        });
        manifests.map(Self)
    }
}
