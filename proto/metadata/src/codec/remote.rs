//! The stored form of the tiered storage records, and of the changes that brokers send to the controller.

use bytes::Bytes;
use ids::{LeaderEpoch, MetadataOffset, Offset, PartitionId};
use prost::Message;

use super::encoded::RecordType;
use super::error::{DecodeError, malformed};
use super::fields::FieldReader;
use super::wal;
use crate::record::Record;
use crate::remote_log::{
    AttachedStore, ObjectId, ObjectRef, PackPosition, PackUsage, RemoteChange, RemoteLog,
};

const LOG_FIELDS: FieldReader = FieldReader {
    kind: RecordType::RemoteLogsChanged,
};
const STORE_FIELDS: FieldReader = FieldReader {
    kind: RecordType::ObjectStoreSet,
};

#[derive(Clone, PartialEq, Message)]
pub(super) struct RemoteLogsChanged {
    #[prost(message, repeated, tag = "1")]
    logs: Vec<PartitionPointer>,
}

#[derive(Clone, PartialEq, Message)]
struct PartitionPointer {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(message, optional, tag = "3")]
    pointer: Option<Pointer>,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Pointer {
    #[prost(int64, tag = "1")]
    version: i64,
    #[prost(int64, tag = "2")]
    start: i64,
    #[prost(int64, tag = "3")]
    end: i64,
    #[prost(int32, optional, tag = "4")]
    last_epoch: Option<i32>,
    #[prost(uint64, tag = "5")]
    size_bytes: u64,
    #[prost(uint32, tag = "6")]
    segments: u32,
    #[prost(int64, tag = "7")]
    largest_timestamp: i64,
    #[prost(message, optional, tag = "8")]
    manifest: Option<Object>,
    #[prost(message, optional, tag = "9")]
    packs: Option<Packs>,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Packs {
    #[prost(int64, tag = "1")]
    written_at: i64,
    #[prost(fixed64, tag = "2")]
    random: u64,
    #[prost(uint32, tag = "3")]
    position: u32,
    #[prost(int64, tag = "4")]
    oldest: i64,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Object {
    #[prost(int64, tag = "1")]
    written_at: i64,
    #[prost(fixed64, tag = "2")]
    random: u64,
    #[prost(uint32, tag = "3")]
    size_bytes: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ObjectStoreSet {
    /// Absent if the store is detached.
    #[prost(bytes = "bytes", optional, tag = "1")]
    id: Option<Bytes>,
    #[prost(int64, tag = "2")]
    copied_offset: i64,
}

/// One of `log`, `store` and `wal` is set.
#[derive(Clone, PartialEq, Message)]
struct Change {
    #[prost(message, optional, tag = "1")]
    log: Option<PartitionPointer>,
    #[prost(int32, tag = "2")]
    leader_epoch: i32,
    #[prost(message, optional, tag = "3")]
    store: Option<ObjectStoreSet>,
    #[prost(message, optional, tag = "4")]
    wal: Option<wal::Request>,
}

impl RemoteChange {
    /// Encodes the change for a request to the controller.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let change = match *self {
            Self::Log {
                partition,
                leader_epoch,
                log,
            } => Change {
                log: Some(encode_log(partition, Some(log))),
                leader_epoch: leader_epoch.0,
                ..Change::default()
            },
            Self::Wal(request) => Change {
                wal: Some(wal::encode_request(request)),
                ..Change::default()
            },
            Self::Store(store) => Change {
                store: Some(encode_store(Some(store))),
                ..Change::default()
            },
        };
        change.encode_to_vec().into()
    }

    /// Decodes a change.
    ///
    /// # Errors
    /// The bytes are malformed, or a field is invalid.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let change = Change::decode(bytes).map_err(malformed)?;
        if let Some(request) = &change.wal {
            return wal::decode_request(request).map(Self::Wal);
        }
        if let Some(store) = &change.store {
            return decode_store(store)?
                .map(Self::Store)
                .ok_or(STORE_FIELDS.invalid("id"));
        }
        let (partition, log) = decode_log(&change.log.unwrap_or_default())?;
        Ok(Self::Log {
            partition,
            leader_epoch: LeaderEpoch(change.leader_epoch),
            log: log.ok_or(LOG_FIELDS.invalid("pointer"))?,
        })
    }
}

pub(super) fn encode_logs(logs: &[(PartitionId, Option<RemoteLog>)]) -> RemoteLogsChanged {
    RemoteLogsChanged {
        logs: logs.iter().map(|(id, log)| encode_log(*id, *log)).collect(),
    }
}

pub(super) fn decode_logs(stored: &RemoteLogsChanged) -> Result<Record, DecodeError> {
    stored
        .logs
        .iter()
        .map(decode_log)
        .collect::<Result<_, _>>()
        .map(Record::RemoteLogsChanged)
}

fn encode_log(partition: PartitionId, log: Option<RemoteLog>) -> PartitionPointer {
    PartitionPointer {
        topic: Bytes::copy_from_slice(&partition.topic.0.to_bytes()),
        index: partition.index.0,
        pointer: log.map(|log| Pointer {
            version: log.version.0,
            start: log.start.0,
            end: log.end.0,
            last_epoch: log.last_epoch.map(|epoch| epoch.0),
            size_bytes: log.size_bytes,
            segments: log.segments,
            largest_timestamp: log.largest_timestamp,
            manifest: log.manifest.map(|manifest| Object {
                written_at: manifest.id.written_at.0,
                random: manifest.id.random,
                size_bytes: manifest.size_bytes,
            }),
            packs: log.packs.map(|packs| Packs {
                written_at: packs.manifest.pack.written_at.0,
                random: packs.manifest.pack.random,
                position: packs.manifest.position,
                oldest: packs.oldest.0,
            }),
        }),
    }
}

fn decode_log(stored: &PartitionPointer) -> Result<(PartitionId, Option<RemoteLog>), DecodeError> {
    let partition = LOG_FIELDS.partition(&stored.topic, stored.index)?;
    Ok((partition, stored.pointer.map(decode_pointer).transpose()?))
}

fn decode_pointer(stored: Pointer) -> Result<RemoteLog, DecodeError> {
    Ok(RemoteLog {
        version: MetadataOffset(LOG_FIELDS.non_negative_i64("version", stored.version)?),
        start: Offset(LOG_FIELDS.non_negative_i64("start", stored.start)?),
        end: Offset(LOG_FIELDS.non_negative_i64("end", stored.end)?),
        last_epoch: stored.last_epoch.map(LeaderEpoch),
        size_bytes: stored.size_bytes,
        segments: stored.segments,
        largest_timestamp: stored.largest_timestamp,
        manifest: stored.manifest.map(|manifest| ObjectRef {
            id: ObjectId {
                written_at: MetadataOffset(manifest.written_at),
                random: manifest.random,
            },
            size_bytes: manifest.size_bytes,
        }),
        packs: stored.packs.map(|packs| PackUsage {
            manifest: PackPosition {
                pack: ObjectId {
                    written_at: MetadataOffset(packs.written_at),
                    random: packs.random,
                },
                position: packs.position,
            },
            oldest: MetadataOffset(packs.oldest),
        }),
    })
}

pub(super) fn encode_store(store: Option<AttachedStore>) -> ObjectStoreSet {
    ObjectStoreSet {
        id: store.map(|store| Bytes::copy_from_slice(&store.id.to_bytes())),
        copied_offset: store.map_or(0, |store| store.copied_offset.0),
    }
}

pub(super) fn decode_store(stored: &ObjectStoreSet) -> Result<Option<AttachedStore>, DecodeError> {
    let Some(id) = &stored.id else { return Ok(None) };
    Ok(Some(AttachedStore {
        id: STORE_FIELDS.uuid("id", id)?,
        copied_offset: MetadataOffset(STORE_FIELDS.non_negative_i64("copied_offset", stored.copied_offset)?),
    }))
}
