//! The records of `__transaction_state`, in Kafka's format.
//!
//! Must not: decide what is written.

use broker_core::transaction::{
    ProducerIdAndEpoch, Record, TransactionMetadata, TransactionVersion, TxnState,
};
use bytes::Bytes;
use ids::ProducerId;
use wire::internal_topics::transaction_log::PartitionsSchema;
use wire::internal_topics::{
    TransactionLogKey, TransactionLogValue, decode_key, decode_value, encode_key, encode_value,
};

const VERSION: i16 = 1;

/// The key and the value of a record; nothing if a text is too long.
pub(super) fn encode(record: &Record) -> Option<(Bytes, Option<Bytes>)> {
    let transactional_id = record.id.as_str().to_owned();
    let value = record
        .value
        .as_ref()
        .map(|value| encode_value(&to_log_value(value), VERSION));
    Some((
        encode_key(&TransactionLogKey { transactional_id }).ok()?,
        value.transpose().ok()?,
    ))
}

/// The record of a key and a value; nothing if they are none.
pub(super) fn decode(key: &[u8], value: Option<&[u8]>) -> Option<Record> {
    let key: TransactionLogKey = decode_key(Bytes::copy_from_slice(key)).ok()?;
    let value = match value {
        Some(value) => Some(from_log_value(decode_value(Bytes::copy_from_slice(value)).ok()?)?),
        None => None,
    };
    Some(Record {
        id: key.transactional_id.into(),
        value,
        txn_version: TransactionVersion::Two,
    })
}

fn to_log_value(value: &TransactionMetadata) -> TransactionLogValue {
    let partitions = value.partitions.iter().map(|(topic, index)| PartitionsSchema {
        topic: topic.as_str().to_owned(),
        partition_ids: vec![*index],
    });
    let status = (0..).zip(TxnState::ALL).find(|(_, state)| *state == value.state);
    TransactionLogValue {
        producer_id: value.producer.id.0,
        previous_producer_id: value.previous_producer_id.map_or(-1, |id| id.0),
        next_producer_id: value.next_producer_id.map_or(-1, |id| id.0),
        producer_epoch: value.producer.epoch,
        transaction_timeout_ms: value.timeout_ms,
        transaction_status: status.map_or(0, |(number, _)| number),
        transaction_partitions: Some(partitions.collect()),
        transaction_last_update_timestamp_ms: value.updated_ms,
        transaction_start_timestamp_ms: value.started_ms.unwrap_or(-1),
        client_transaction_version: value.version.level().into(),
        ..TransactionLogValue::default()
    }
}

fn from_log_value(value: TransactionLogValue) -> Option<TransactionMetadata> {
    let present = |number: i64| Some(number).filter(|number| *number != -1);
    let partition =
        |existing: PartitionsSchema| Some((existing.topic.into(), *existing.partition_ids.first()?));
    Some(TransactionMetadata {
        producer: ProducerIdAndEpoch {
            id: ProducerId(value.producer_id),
            epoch: value.producer_epoch,
        },
        previous_producer_id: present(value.previous_producer_id).map(ProducerId),
        next_producer_id: present(value.next_producer_id).map(ProducerId),
        last_epoch: None,
        timeout_ms: value.transaction_timeout_ms,
        state: *TxnState::ALL.get(usize::try_from(value.transaction_status).ok()?)?,
        partitions: value
            .transaction_partitions?
            .into_iter()
            .map(partition)
            .collect::<Option<_>>()?,
        started_ms: present(value.transaction_start_timestamp_ms),
        updated_ms: value.transaction_last_update_timestamp_ms,
        version: TransactionVersion::from_level(value.client_transaction_version),
    })
}
