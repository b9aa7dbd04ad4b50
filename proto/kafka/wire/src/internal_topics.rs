//! The records of internal topics, in the format that Kafka's tools read: typed keys and values, generated from
//! `records/`.
//!
//! A key starts with its kind, and a value with its version.
//!
//! This module must not interpret records.

use std::fmt;
use std::ops::RangeInclusive;

use bytes::Bytes;

use crate::reader::{DecodeError, DecodeReason, Reader};
use crate::writer::{EncodeError, Writer};

#[allow(
    clippy::all,
    unused_variables,
    unused_mut,
    unused_imports,
    reason = "generated code is uniform; unused parts are simpler to keep than to omit"
)]
mod kinds {
    mod generated {
        //! The imports of every generated module.
        pub(super) use crate::internal_topics::{RecordKey, RecordPart};
        pub(super) use crate::reader::Tag;
        pub(super) use crate::{DecodeError, Reader, Uuid, Writer};
        pub(super) use bytes::Bytes;
    }

    include!(concat!(env!("OUT_DIR"), "/internal_topics.rs"));
}

pub use kinds::*;

/// The version of every key. Each kind has only one.
const KEY_VERSION: i16 = 0;

/// A key or a value.
pub trait RecordPart: Sized + Default + Clone + PartialEq + fmt::Debug {
    /// The name, for errors and logs.
    const NAME: &'static str;

    /// The versions that have a schema.
    const VERSIONS: RangeInclusive<i16>;

    /// Reads the fields that follow the kind or the version.
    ///
    /// # Errors
    /// The bytes are malformed.
    fn read_fields(version: i16, reader: &mut Reader) -> Result<Self, DecodeError>;

    /// Writes the fields that follow the kind or the version.
    fn write_fields(&self, version: i16, writer: &mut Writer);
}

/// A record key, with its kind and its value type.
pub trait RecordKey: RecordPart {
    /// The number with which a key of this kind starts.
    const KIND: i16;
    /// The type of the value that belongs to this key.
    type Value: RecordPart;
}

/// Returns the kind with which a key starts, or `None` if the key is too short.
pub fn kind_of(key: &[u8]) -> Option<i16> {
    key.first_chunk().copied().map(i16::from_be_bytes)
}

/// Decodes a key without checking its kind.
///
/// # Errors
/// The bytes are malformed.
pub fn decode_key<K: RecordKey>(key: Bytes) -> Result<K, DecodeError> {
    let mut reader = Reader::for_stored_record(key);
    reader.name(K::NAME, KEY_VERSION);
    reader.i16("kind")?;
    K::read_fields(KEY_VERSION, &mut reader)
}

/// Encodes a key.
///
/// # Errors
/// A field does not fit its encoding.
pub fn encode_key<K: RecordKey>(key: &K) -> Result<Bytes, EncodeError> {
    encode(K::KIND, KEY_VERSION, key)
}

/// Decodes a value in the version with which it starts.
///
/// # Errors
/// The bytes are malformed, or the version is unknown.
pub fn decode_value<V: RecordPart>(value: Bytes) -> Result<V, DecodeError> {
    let mut reader = Reader::for_stored_record(value);
    reader.name(V::NAME, -1);
    let version = reader.i16("version")?;
    reader.name(V::NAME, version);
    if !V::VERSIONS.contains(&version) {
        return Err(reader.error("version", DecodeReason::UnknownVersion(version)));
    }
    V::read_fields(version, &mut reader)
}

/// Encodes a value in this version, which its kind must support.
///
/// # Errors
/// A field does not fit its encoding.
pub fn encode_value<V: RecordPart>(value: &V, version: i16) -> Result<Bytes, EncodeError> {
    assert!(
        V::VERSIONS.contains(&version),
        "the version must be one that this value supports"
    );
    encode(version, version, value)
}

fn encode<P: RecordPart>(begins_with: i16, version: i16, part: &P) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::new();
    writer.name(P::NAME, version);
    writer.i16(begins_with);
    part.write_fields(version, &mut writer);
    Ok(writer.finish()?.into_bytes())
}
