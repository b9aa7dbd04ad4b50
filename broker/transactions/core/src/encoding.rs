//! The records of `__transaction_state`.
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
use coordinator_shard::encoding::{group_by_topic, topic_partitions};
use ids::ProducerId;
use wire::internal_topics::transaction_log::PartitionsSchema;
use wire::internal_topics::{self, RecordKey, TransactionLogKey, TransactionLogValue};
use wire::{DecodeError, EncodeError};

use crate::{EpochBump, ProducerIdAndEpoch, Record, TransactionMetadata, TransactionVersion, TxnState};

/// The wire value for an absent ID or timestamp.
const NONE: i64 = -1;
/// The state of a transactional ID that is about to be removed. It is numbered after the states that are kept.
const DEAD: i8 = 6;
/// The values of Millrace's own tagged field, which Kafka and earlier releases skip.
const SAME_PRODUCER: i8 = 1;
const NEW_PRODUCER: i8 = 2;

/// Encodes a record's key and value in the oldest version that holds its fields.
pub fn encode(record: &Record) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let key = TransactionLogKey {
        transactional_id: record.id.as_str().to_owned(),
    };
    let value = record.value.as_ref().map(|value| {
        // A client may use transaction version 2 even at feature level 0, and the producer IDs returned to it must be
        // stored (T-32).
        let has_tags = value.version != TransactionVersion::Zero
            || value.last_bump != EpochBump::Unspecified
            || value.previous_producer_id.or(value.next_producer_id).is_some();
        internal_topics::encode_value(
            &to_wire(value),
            i16::from(has_tags || record.txn_version != TransactionVersion::Zero),
        )
    });
    Ok((internal_topics::encode_key(&key)?, value.transpose()?))
}

/// Decodes a key and value. Returns `None` for another key type, and the state's number as the inner error if the state
/// is unknown.
pub fn decode(key: &Bytes, value: Option<Bytes>) -> Result<Option<Result<Record, i8>>, DecodeError> {
    if internal_topics::kind_of(key) != Some(TransactionLogKey::KIND) {
        return Ok(None);
    }
    let key: TransactionLogKey = internal_topics::decode_key(key.clone())?;
    let value = value
        .map(internal_topics::decode_value::<TransactionLogValue>)
        .transpose()?;
    let value = value.filter(|value| value.transaction_status != DEAD);
    Ok(Some(value.map(from_wire).transpose().map(|value| Record {
        id: key.transactional_id.into(),
        value,
        txn_version: TransactionVersion::Zero,
    })))
}

fn to_wire(value: &TransactionMetadata) -> TransactionLogValue {
    let topic = |(topic, partition_ids)| PartitionsSchema { topic, partition_ids };
    let partitions = || group_by_topic(&value.partitions).into_iter().map(topic).collect();
    let status = (0..).zip(TxnState::ALL).find(|(_, state)| *state == value.state);
    TransactionLogValue {
        producer_id: value.producer.id.0,
        // As in Kafka, a producer without a previous ID stores its current ID.
        previous_producer_id: value.previous_producer_id.unwrap_or(value.producer.id).0,
        next_producer_id: value.next_producer_id.map_or(NONE, |id| id.0),
        producer_epoch: value.producer.epoch,
        transaction_timeout_ms: value.timeout_ms,
        transaction_status: status.map_or(0, |(number, _)| number),
        transaction_partitions: (value.state != TxnState::Empty).then(partitions),
        transaction_last_update_timestamp_ms: value.updated_ms,
        transaction_start_timestamp_ms: value.started_ms.unwrap_or(NONE),
        client_transaction_version: value.version.level().into(),
        last_epoch_bump: match value.last_bump {
            EpochBump::Unspecified => 0,
            EpochBump::SameProducer => SAME_PRODUCER,
            EpochBump::NewProducer => NEW_PRODUCER,
        },
        ..Default::default()
    }
}

fn from_wire(value: TransactionLogValue) -> Result<TransactionMetadata, i8> {
    let status = value.transaction_status;
    let state = usize::try_from(status)
        .ok()
        .and_then(|index| TxnState::ALL.get(index));
    let present = |number: i64| Some(number).filter(|number| *number != NONE);
    let topics = value.transaction_partitions.iter().flatten();
    Ok(TransactionMetadata {
        producer: ProducerIdAndEpoch {
            id: ProducerId(value.producer_id),
            epoch: value.producer_epoch,
        },
        previous_producer_id: present(value.previous_producer_id)
            .filter(|id| *id != value.producer_id)
            .map(ProducerId),
        next_producer_id: present(value.next_producer_id).map(ProducerId),
        last_bump: match value.last_epoch_bump {
            SAME_PRODUCER => EpochBump::SameProducer,
            NEW_PRODUCER => EpochBump::NewProducer,
            _ => EpochBump::Unspecified,
        },
        timeout_ms: value.transaction_timeout_ms,
        state: *state.ok_or(status)?,
        partitions: topics
            .flat_map(|topic| topic_partitions(&topic.topic, &topic.partition_ids))
            .collect(),
        started_ms: present(value.transaction_start_timestamp_ms),
        updated_ms: value.transaction_last_update_timestamp_ms,
        version: TransactionVersion::from_level(value.client_transaction_version),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(change: impl FnOnce(&mut TransactionMetadata)) -> Record {
        let mut value = TransactionMetadata {
            producer: ProducerIdAndEpoch {
                id: ProducerId(7),
                epoch: 3,
            },
            previous_producer_id: None,
            next_producer_id: None,
            last_bump: EpochBump::Unspecified,
            timeout_ms: 60_000,
            state: TxnState::Ongoing,
            partitions: [("a".into(), 0), ("a".into(), 2), ("b".into(), 1)].into(),
            started_ms: Some(5),
            updated_ms: 6,
            version: TransactionVersion::Zero,
        };
        change(&mut value);
        Record {
            id: "x".into(),
            value: Some(value),
            txn_version: TransactionVersion::Zero,
        }
    }

    /// Asserts that the record round-trips, and returns the version in which it was written.
    fn round_trip(record: &Record) -> u8 {
        let (key, value) = encode(record).unwrap();
        let read = decode(&key, value.clone()).unwrap().unwrap().unwrap();
        assert_eq!((&read.id, &read.value), (&record.id, &record.value));
        value.unwrap()[1]
    }

    #[test]
    fn record_round_trips_in_the_oldest_version_that_its_level_and_fields_allow() {
        for state in &TxnState::ALL[1..] {
            assert_eq!(round_trip(&record(|value| value.state = *state)), 0);
        }
        assert_eq!(
            round_trip(&record(|value| value.next_producer_id = Some(ProducerId(8)))),
            1
        );
        assert_eq!(
            round_trip(&record(|value| value.previous_producer_id = Some(ProducerId(0)))),
            1
        );
        assert_eq!(
            round_trip(&record(|value| value.version = TransactionVersion::Two)),
            1
        );
        for bump in [EpochBump::SameProducer, EpochBump::NewProducer] {
            assert_eq!(round_trip(&record(|value| value.last_bump = bump)), 1);
        }
        let level = TransactionVersion::One;
        assert_eq!(
            round_trip(&Record {
                txn_version: level,
                ..record(|_| {})
            }),
            1
        );
    }

    #[test]
    fn dead_state_decodes_as_a_tombstone_and_unknown_state_fails() {
        let (key, _) = encode(&record(|_| {})).unwrap();
        let with_status = |transaction_status| {
            let value = TransactionLogValue {
                transaction_status,
                ..Default::default()
            };
            decode(&key, Some(internal_topics::encode_value(&value, 1).unwrap()))
                .unwrap()
                .unwrap()
        };
        assert_eq!(with_status(DEAD).unwrap().value, None);
        assert_eq!(with_status(9), Err(9));
        assert_eq!(decode(&Bytes::from_static(&[0, 5]), None).unwrap(), None);
    }
}
