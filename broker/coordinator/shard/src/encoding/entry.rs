//! Encodes and decodes the records whose values have only version 0.

use bytes::Bytes;
use wire::EncodeError;
use wire::internal_topics::{self, RecordKey};

/// Encodes a key and a value, or a tombstone.
pub fn encode_entry<K: RecordKey>(
    key: &K,
    value: Option<K::Value>,
) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let value = value.map(|value| internal_topics::encode_value(&value, 0));
    Ok((internal_topics::encode_key(key)?, value.transpose()?))
}

/// Decodes a key and a value, or a tombstone.
pub fn decode_entry<K: RecordKey>(
    key: &Bytes,
    value: Option<Bytes>,
) -> Result<(K, Option<K::Value>), wire::DecodeError> {
    Ok((
        internal_topics::decode_key(key.clone())?,
        value.map(internal_topics::decode_value).transpose()?,
    ))
}
