//! The stored form of unacknowledged losses.

use bytes::Bytes;
use ids::MetadataOffset;
use prost::Message;

use super::encoded::RecordType;
use super::error::DecodeError;
use super::fields::FieldReader;
use crate::loss::{Loss, LossScope};
use crate::record::Record;

const FIELDS: FieldReader = FieldReader {
    kind: RecordType::LossesChanged,
};

#[derive(Clone, PartialEq, Message)]
pub(super) struct LossesChanged {
    #[prost(message, repeated, tag = "1")]
    changes: Vec<LossChange>,
}

#[derive(Clone, PartialEq, Message)]
struct LossChange {
    /// Absent for a loss of metadata.
    #[prost(bytes = "bytes", optional, tag = "1")]
    topic: Option<Bytes>,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(message, optional, tag = "3")]
    loss: Option<StoredLoss>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredLoss {
    #[prost(int64, tag = "1")]
    decided_at: i64,
    #[prost(int64, tag = "2")]
    wall_time_ms: i64,
    #[prost(string, tag = "3")]
    cause: String,
    #[prost(uint32, tag = "4")]
    events: u32,
    #[prost(uint64, tag = "5")]
    records: u64,
    /// Older releases skip this field and the next.
    #[prost(int64, optional, tag = "6")]
    start_offset: Option<i64>,
    #[prost(int64, optional, tag = "7")]
    end_offset: Option<i64>,
}

pub(super) fn encode_changes(changes: &[(LossScope, Option<Loss>)]) -> LossesChanged {
    let changes = changes
        .iter()
        .map(|(scope, loss)| encode_change(*scope, loss.as_ref()));
    LossesChanged {
        changes: changes.collect(),
    }
}

fn encode_change(scope: LossScope, loss: Option<&Loss>) -> LossChange {
    let (topic, index) = match scope {
        LossScope::Metadata => (None, 0),
        LossScope::Partition(id) => (Some(Bytes::copy_from_slice(&id.topic.0.to_bytes())), id.index.0),
    };
    let loss = loss.map(|loss| StoredLoss {
        decided_at: loss.decided_at.0,
        wall_time_ms: loss.wall_time_ms,
        cause: loss.cause.clone(),
        events: loss.events,
        records: loss.records,
        start_offset: loss.offsets.as_ref().map(|offsets| offsets.start),
        end_offset: loss.offsets.as_ref().map(|offsets| offsets.end),
    });
    LossChange { topic, index, loss }
}

pub(super) fn decode_changes(stored: LossesChanged) -> Result<Record, DecodeError> {
    let changes: Result<_, _> = stored.changes.into_iter().map(decode_change).collect();
    changes.map(Record::LossesChanged)
}

fn decode_change(stored: LossChange) -> Result<(LossScope, Option<Loss>), DecodeError> {
    let scope = match &stored.topic {
        None => LossScope::Metadata,
        Some(topic) => LossScope::Partition(FIELDS.partition(topic, stored.index)?),
    };
    let loss = stored.loss.map(|loss| Loss {
        decided_at: MetadataOffset(loss.decided_at),
        wall_time_ms: loss.wall_time_ms,
        cause: loss.cause,
        events: loss.events,
        records: loss.records,
        offsets: loss
            .start_offset
            .zip(loss.end_offset)
            .map(|(start, end)| start..end),
    });
    Ok((scope, loss))
}
