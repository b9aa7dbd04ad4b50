//! The keys of the objects, relative to the store's prefix. Numbers are zero-padded, so that keys sort by them.

use std::ops::Range;

use ids::{MetadataOffset, PartitionId, TopicId};
use metadata::remote_log::{ObjectId, PackPosition};
use metadata::wal::WalId;

/// The object that names the cluster to which the store belongs.
pub const IDENTITY: &str = "identity";
/// The prefix of the metadata copies.
pub const METADATA: &str = "metadata/";
/// The prefix of all remote logs.
pub const TOPICS: &str = "topics/";
/// The prefix of all write-ahead logs.
pub const WAL: &str = "wal/";
/// The prefix of all packs.
pub const PACKS: &str = "packs/";
/// The object with which brokers test conditional writes.
pub const PROBE: &str = "probe";

/// The kinds of object in a remote log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    Manifest,
    Page,
    Segment,
}

impl ObjectKind {
    /// Returns the name of the object of this kind with an ID.
    pub fn named(self, id: ObjectId) -> ObjectName {
        ObjectName { id, kind: self }
    }

    fn extension(self) -> &'static str {
        match self {
            Self::Manifest => "manifest",
            Self::Page => "page",
            Self::Segment => "segment",
        }
    }
}

/// The name of an object within its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectName {
    pub id: ObjectId,
    pub kind: ObjectKind,
}

impl ObjectName {
    /// Returns the object's key.
    pub fn key(self, partition: PartitionId) -> String {
        partition_prefix(partition) + &self.file_name()
    }

    /// Returns the key and the byte range at which the store has a part of this object, which may be in a pack.
    pub fn locate(
        self,
        partition: PartitionId,
        packed: Option<PackPosition>,
        part: Range<u64>,
    ) -> (String, Range<u64>) {
        match packed {
            Some(packed) => (
                pack(packed.pack),
                part.start + u64::from(packed.position)..part.end + u64::from(packed.position),
            ),
            None => (self.key(partition), part),
        }
    }

    /// Parses the last component of a key. Returns `None` for an object that Millrace did not write.
    pub fn parse(key: &str) -> Option<Self> {
        let file_name = key.rsplit('/').next()?;
        let id = parse_id(file_name.split_once('.')?.0)?;
        let names = [ObjectKind::Segment, ObjectKind::Manifest, ObjectKind::Page].map(|kind| kind.named(id));
        names.into_iter().find(|name| name.file_name() == file_name)
    }

    fn file_name(self) -> String {
        format!("{}.{}", format_id(self.id), self.kind.extension())
    }
}

fn format_id(id: ObjectId) -> String {
    format!("{:020}-{:016x}", id.written_at.0, id.random)
}

fn parse_id(text: &str) -> Option<ObjectId> {
    let (written_at, random) = text.split_once('-')?;
    Some(ObjectId {
        written_at: MetadataOffset(written_at.parse().ok()?),
        random: u64::from_str_radix(random, 16).ok()?,
    })
}

/// Returns the key of a pack.
pub fn pack(id: ObjectId) -> String {
    format!("{PACKS}{}", format_id(id))
}

/// Parses the key of a pack.
pub fn parse_pack(key: &str) -> Option<ObjectId> {
    parse_id(key.strip_prefix(PACKS)?).filter(|id| pack(*id) == key)
}

/// Returns the prefix of a topic's objects.
pub fn topic_prefix(topic: TopicId) -> String {
    format!("{TOPICS}{topic}/")
}

/// Returns the prefix of a partition's objects.
pub fn partition_prefix(partition: PartitionId) -> String {
    format!("{}{}/", topic_prefix(partition.topic), partition.index)
}

/// Returns the key of the copy of the image with this next offset.
pub fn metadata_copy(offset: MetadataOffset) -> String {
    format!("{METADATA}{:020}", offset.0)
}

/// Parses the key of a metadata copy.
pub fn parse_metadata_copy(key: &str) -> Option<MetadataOffset> {
    let offset = MetadataOffset(key.strip_prefix(METADATA)?.parse().ok()?);
    (metadata_copy(offset) == key).then_some(offset)
}

/// Returns the prefix of a write-ahead log's objects.
pub fn wal_prefix(wal: WalId) -> String {
    format!("{WAL}{:020}-{:016x}/", wal.opened_at.0, wal.writer)
}

/// Returns the key of an object of a write-ahead log.
pub fn wal_object(wal: WalId, number: u64) -> String {
    format!("{}{number:020}", wal_prefix(wal))
}

/// Parses the key of an object of a write-ahead log.
pub fn parse_wal_object(key: &str) -> Option<(WalId, u64)> {
    let (folder, number) = key.strip_prefix(WAL)?.split_once('/')?;
    let (opened_at, writer) = folder.split_once('-')?;
    let wal = WalId {
        opened_at: MetadataOffset(opened_at.parse().ok()?),
        writer: u64::from_str_radix(writer, 16).ok()?,
    };
    // The signed type leaves room for the numbers of seals.
    let number = number.parse::<i64>().ok()?.unsigned_abs();
    (wal_object(wal, number) == key).then_some((wal, number))
}
