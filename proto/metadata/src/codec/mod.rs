//! The encoding of records and batches: on disk, between Millrace processes, and in snapshots.
//!
//! Each record is `{ type, version, bytes }`. An unknown type or version is an error that names it; such a record is
//! never skipped.
//!
//! This module must not interpret records. [`crate::replay`] interprets records.
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

mod balancer;
mod decode;
mod encode;
mod encoded;
mod error;
mod fields;
mod loss;
mod messages;
mod mirror;
mod mirror_command;
mod remote;
mod restart;
mod rollback;
mod security;
#[cfg(test)]
mod tests;
mod token;
mod topic_policy;
mod wal;

use bytes::Bytes;
use prost::Message;

use crate::batch::{MetadataBatch, Provenance};
use crate::record::Record;
use ids::{MetadataOffset, Term};

pub use encoded::EncodedRecord;
use encoded::{RecordType, VERSION};
pub use error::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX, DecodeError, NEWER_RELEASE_HINT};
use error::{check_size, malformed};

impl Record {
    /// Returns the record's type, version and encoded fields.
    #[must_use]
    pub fn to_encoded(&self) -> EncodedRecord {
        let (kind, bytes) = encode::record(self);
        EncodedRecord {
            record_type: kind.number(),
            version: VERSION,
            bytes,
        }
    }

    /// Decodes a record from its stored form.
    ///
    /// # Errors
    /// The type or version is unknown, or a field is invalid.
    pub fn from_encoded(encoded: &EncodedRecord) -> Result<Self, DecodeError> {
        let record_type = encoded.record_type;
        let version = encoded.version;
        let kind =
            RecordType::from_number(record_type).ok_or(DecodeError::UnknownType { record_type, version })?;
        if version != VERSION {
            return Err(DecodeError::UnknownVersion { record_type, version });
        }
        decode::record(kind, &encoded.bytes)
    }

    /// Encodes a single record, as stored in snapshots.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        messages::StoredRecord::from(self.to_encoded())
            .encode_to_vec()
            .into()
    }

    /// Decodes a single record.
    ///
    /// # Errors
    /// As [`Record::from_encoded`], or the bytes are malformed or longer than [`BATCH_BYTES_MAX`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        check_size(bytes)?;
        Self::from_encoded(&messages::StoredRecord::decode(bytes).map_err(malformed)?.into())
    }
}

impl MetadataBatch {
    /// Encodes the batch. The result may exceed [`BATCH_BYTES_MAX`]; the proposer must check.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let records = self.records.iter().map(|record| record.to_encoded().into());
        let batch = messages::Batch {
            decided_in_term: self.decided_in_term.0,
            base_offset: self.base_offset.0,
            provenance: Some(messages::Provenance {
                actor: self.provenance.actor.clone(),
                client_id: self.provenance.client_id.clone(),
                client_host: self.provenance.client_host.clone(),
                reason: self.provenance.reason.clone(),
                request_id: self.provenance.request_id.clone(),
                wall_time_ms: self.provenance.wall_time_ms,
                clock_jump_ms: self.provenance.clock_jump_ms,
            }),
            records: records.collect(),
        };
        batch.encode_to_vec().into()
    }

    /// Decodes a batch.
    ///
    /// # Errors
    /// The bytes are too long or malformed, or contain an unknown record.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        check_size(bytes)?;
        let batch = messages::Batch::decode(bytes).map_err(malformed)?;
        if batch.records.is_empty() || batch.records.len() > BATCH_RECORDS_MAX {
            return Err(DecodeError::RecordCount(batch.records.len()));
        }
        if batch.base_offset < 0 {
            return Err(DecodeError::Malformed(format!(
                "negative base offset {}",
                batch.base_offset
            )));
        }
        let provenance = batch.provenance.unwrap_or_default();
        let records = batch.records.into_iter();
        Ok(Self {
            decided_in_term: Term(batch.decided_in_term),
            base_offset: MetadataOffset(batch.base_offset),
            provenance: Provenance {
                actor: provenance.actor,
                client_id: provenance.client_id,
                client_host: provenance.client_host,
                reason: provenance.reason,
                request_id: provenance.request_id,
                wall_time_ms: provenance.wall_time_ms,
                clock_jump_ms: provenance.clock_jump_ms,
            },
            records: records
                .map(|stored| Record::from_encoded(&stored.into()))
                .collect::<Result<_, _>>()?,
        })
    }
}
