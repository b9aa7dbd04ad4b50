//! Coordinator records in Kafka's formats, in the versions that Kafka 4.4 writes.
//!
//! This module must not decide what is written.
#![deny(clippy::unwrap_used)]
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

mod consumer_groups;
mod entry;
mod error;
mod groups;
mod partitions;
mod share_groups;
mod share_state;
mod streams_groups;
mod transactions;

use bytes::Bytes;
use coordinators::coordinator::{CoordinatorType, Record};
use wire::EncodeError;
use wire::internal_topics::{self, GroupMetadataKey};

pub use self::error::RecordDecodeError;
pub use self::partitions::{group_by_topic, group_by_topic_id, partition_ids, topic_partitions};
pub use self::share_state::{WireStateBatch, complete_count_to_wire, progress_from_wire, progress_to_wire};

/// Encodes a record's key and value.
///
/// # Errors
/// A string is too long for its field.
pub fn encode(record: &Record) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    match record {
        Record::Group(record) => groups::encode(record),
        Record::Transaction(record) => transactions::encode(record),
        Record::Share(record) => share_state::encode(record),
    }
}

/// Returns the group ID or transactional ID with which every key of these topics starts.
#[must_use]
pub fn owner_of(key: &Bytes) -> Option<String> {
    let key: GroupMetadataKey = internal_topics::decode_key(key.clone()).ok()?;
    Some(key.group)
}

/// Decodes a key and value. Returns `None` for an unknown key type (T-36).
///
/// # Errors
/// [`RecordDecodeError`].
pub fn decode(
    kind: CoordinatorType,
    key: &Bytes,
    value: Option<Bytes>,
) -> Result<Option<Record>, RecordDecodeError> {
    Ok(match kind {
        CoordinatorType::Groups => groups::decode(key, value)?.map(Record::Group),
        CoordinatorType::Share => share_state::decode(key, value)?.map(Record::Share),
        CoordinatorType::Transactions => match transactions::decode(key, value)? {
            Some(record) => Some(Record::Transaction(
                record.map_err(RecordDecodeError::UnknownState)?,
            )),
            None => None,
        },
    })
}
