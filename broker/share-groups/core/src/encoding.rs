//! The records of `__share_group_state`, and the form in which they and the share coordinator's APIs carry a [`Progress`].
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

use bytes::Bytes;
use coordinator_shard::encoding::{RecordDecodeError, decode_entry, encode_entry};
use ids::{LeaderEpoch, Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use wire::EncodeError;
use wire::internal_topics::{
    self, RecordKey, ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue, share_snapshot,
    share_update,
};
use wire::messages::{read_share_group_state, write_share_group_state};

use crate::{
    DeliveryState, Progress, Record, SharePartitionKey, Snapshot, StateBatch, StateEpoch, StoredState, Update,
};

/// Kafka's code for each stored state. Code 1 means acquired, which is never stored.
const STATE_CODES: [(i8, DeliveryState); 4] = [
    (0, DeliveryState::Available),
    (2, DeliveryState::Acknowledged),
    (3, DeliveryState::Archiving),
    (4, DeliveryState::Archived),
];

/// A state batch in a record or a message: its first offset, last offset, state code and delivery count.
pub trait WireStateBatch: Sized {
    /// Creates a batch from its fields.
    fn from_fields(fields: (i64, i64, i8, i16)) -> Self;
    /// Returns the fields.
    fn fields(&self) -> (i64, i64, i8, i16);
}

macro_rules! wire_state_batch {
    ($($module:ident),*) => {$(
        impl WireStateBatch for $module::StateBatch {
            fn from_fields((first_offset, last_offset, delivery_state, delivery_count): (i64, i64, i8, i16)) -> Self {
                Self { first_offset, last_offset, delivery_state, delivery_count }
            }

            fn fields(&self) -> (i64, i64, i8, i16) {
                (self.first_offset, self.last_offset, self.delivery_state, self.delivery_count)
            }
        }
    )*};
}
wire_state_batch!(
    share_snapshot,
    share_update,
    read_share_group_state,
    write_share_group_state
);

/// Returns the start offset, or −1, and the state batches.
pub fn progress_to_wire<B: WireStateBatch>(progress: &Progress) -> (i64, Vec<B>) {
    let batches = progress.batches().map(|batch| {
        let code = STATE_CODES.iter().find(|(_, state)| *state == batch.state);
        let code = code.expect("every state has a code").0;
        B::from_fields((
            batch.offsets.start.0,
            batch.offsets.end.0.saturating_sub(1),
            code,
            batch.delivery_count,
        ))
    });
    (progress.start().map_or(-1, |start| start.0), batches.collect())
}

/// Converts a start offset and state batches.
///
/// # Errors
/// A batch has an unknown state.
pub fn progress_from_wire(
    start: i64,
    batches: &[impl WireStateBatch],
) -> Result<Progress, RecordDecodeError> {
    let mut progress = Progress::starting_at((start >= 0).then_some(Offset(start)));
    for (first, last, code, delivery_count) in batches.iter().map(WireStateBatch::fields) {
        let state = STATE_CODES.iter().find(|(known, _)| *known == code);
        progress.add(StateBatch {
            offsets: Offset(first)..Offset(last.saturating_add(1)),
            state: state.ok_or(RecordDecodeError::UnknownDeliveryState(code))?.1,
            delivery_count,
        });
    }
    Ok(progress)
}

/// Converts a [`Progress::complete_count`]. Only a huge gap in a compacted log exceeds the field.
#[must_use]
pub fn complete_count_to_wire(count: i64) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

/// Encodes a record's key and value.
pub fn encode(record: &Record) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let (Record::Snapshot(key, _) | Record::Update(key, _)) = record;
    let group_id = key.group.to_string();
    let topic_id = key.partition.topic.0;
    let partition = key.partition.index.0;
    match record {
        Record::Snapshot(_, snapshot) => encode_entry(
            &ShareSnapshotKey {
                group_id,
                topic_id,
                partition,
            },
            snapshot.as_ref().map(snapshot_to_wire),
        ),
        Record::Update(_, update) => {
            let (start_offset, state_batches) = progress_to_wire(&update.change);
            let value = ShareUpdateValue {
                snapshot_epoch: update.snapshot_epoch,
                leader_epoch: update.leader_epoch.0,
                start_offset,
                delivery_complete_count: complete_count_to_wire(update.complete_count),
                state_batches,
            };
            encode_entry(
                &ShareUpdateKey {
                    group_id,
                    topic_id,
                    partition,
                },
                Some(value),
            )
        }
    }
}

/// Decodes a key and value. Returns `None` for an unknown key type.
pub fn decode(key: &Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordDecodeError> {
    match internal_topics::kind_of(key) {
        Some(ShareSnapshotKey::KIND) => {
            let (key, value) = decode_entry::<ShareSnapshotKey>(key, value)?;
            let snapshot = value.as_ref().map(snapshot_from_wire).transpose()?;
            Ok(Some(Record::Snapshot(
                to_key(key.group_id, key.topic_id, key.partition),
                snapshot,
            )))
        }
        Some(ShareUpdateKey::KIND) => {
            let (key, Some(value)) = decode_entry::<ShareUpdateKey>(key, value)? else {
                return Ok(None);
            };
            let update = Update {
                snapshot_epoch: value.snapshot_epoch,
                leader_epoch: LeaderEpoch(value.leader_epoch),
                change: progress_from_wire(value.start_offset, &value.state_batches)?,
                complete_count: value.delivery_complete_count.into(),
            };
            Ok(Some(Record::Update(
                to_key(key.group_id, key.topic_id, key.partition),
                update,
            )))
        }
        _ => Ok(None),
    }
}

fn to_key(group: String, topic: Uuid, index: i32) -> SharePartitionKey {
    SharePartitionKey {
        group: group.into(),
        partition: PartitionId {
            topic: TopicId(topic),
            index: PartitionIndex(index),
        },
    }
}

fn snapshot_to_wire(snapshot: &Snapshot) -> ShareSnapshotValue {
    let state = &snapshot.state;
    let (start_offset, state_batches) = progress_to_wire(&state.progress);
    ShareSnapshotValue {
        snapshot_epoch: snapshot.snapshot_epoch,
        state_epoch: state.state_epoch.0,
        leader_epoch: state.leader_epoch.map_or(-1, |epoch| epoch.0),
        start_offset,
        delivery_complete_count: (state.progress.start())
            .map_or(-1, |_| complete_count_to_wire(state.progress.complete_count())),
        create_timestamp: snapshot.created_ms,
        write_timestamp: snapshot.written_ms,
        state_batches,
    }
}

fn snapshot_from_wire(value: &ShareSnapshotValue) -> Result<Snapshot, RecordDecodeError> {
    Ok(Snapshot {
        snapshot_epoch: value.snapshot_epoch,
        state: StoredState {
            state_epoch: StateEpoch(value.state_epoch),
            leader_epoch: (value.leader_epoch >= 0).then_some(LeaderEpoch(value.leader_epoch)),
            progress: progress_from_wire(value.start_offset, &value.state_batches)?,
        },
        created_ms: value.create_timestamp,
        written_ms: value.write_timestamp,
    })
}
