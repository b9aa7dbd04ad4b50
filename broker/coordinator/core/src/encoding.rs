//! Coordinator records in Kafka's formats, in the versions that Kafka 4.4 writes.
//!
//! This module must not decide what is written.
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
use coordinator_shard::encoding::RecordDecodeError;
use wire::EncodeError;
use wire::internal_topics::{self, GroupMetadataKey};

use crate::{CoordinatorType, Record};

/// Encodes a record's key and value.
///
/// # Errors
/// A string is too long for its field.
pub fn encode(record: &Record) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    match record {
        Record::Group(record) => groups_core::encoding::encode(record),
        Record::Transaction(record) => transactions_core::encoding::encode(record),
        Record::Share(record) => share_groups_core::encoding::encode(record),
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
        CoordinatorType::Groups => groups_core::encoding::decode(key, value)?.map(Record::Group),
        CoordinatorType::Share => share_groups_core::encoding::decode(key, value)?.map(Record::Share),
        CoordinatorType::Transactions => match transactions_core::encoding::decode(key, value)? {
            Some(record) => Some(Record::Transaction(
                record.map_err(RecordDecodeError::UnknownState)?,
            )),
            None => None,
        },
    })
}
