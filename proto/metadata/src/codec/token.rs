//! The stored form of a delegation token.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;

use super::encoded::RecordType;
use super::error::DecodeError;
use super::fields::FieldReader;
use crate::principal::Principal;
use crate::record::Record;
use crate::security::DelegationToken;

#[derive(Clone, PartialEq, Message)]
pub(super) struct DelegationTokenSet {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(message, optional, tag = "2")]
    token: Option<StoredToken>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredToken {
    #[prost(string, tag = "1")]
    owner: String,
    #[prost(string, tag = "2")]
    requester: String,
    #[prost(string, repeated, tag = "3")]
    renewers: Vec<String>,
    #[prost(int64, tag = "4")]
    issue_ms: i64,
    #[prost(int64, tag = "5")]
    expiry_ms: i64,
    #[prost(int64, tag = "6")]
    max_ms: i64,
    #[prost(bytes = "bytes", tag = "7")]
    fingerprint: Bytes,
}

pub(super) fn encode(id: &str, token: Option<&DelegationToken>) -> (RecordType, Bytes) {
    let token = token.map(|token| StoredToken {
        owner: token.owner.to_string(),
        requester: token.requester.to_string(),
        renewers: token.renewers.iter().map(Principal::to_string).collect(),
        issue_ms: token.issue_ms,
        expiry_ms: token.expiry_ms,
        max_ms: token.max_ms,
        fingerprint: token.fingerprint.clone(),
    });
    let record = DelegationTokenSet {
        id: id.to_owned(),
        token,
    };
    (RecordType::DelegationTokenSet, record.encode_to_vec().into())
}

pub(super) fn decode(fields: FieldReader, record: DelegationTokenSet) -> Result<Record, DecodeError> {
    let Some(stored) = record.token else {
        return Ok(Record::DelegationTokenSet(record.id, None));
    };
    let token = DelegationToken {
        owner: fields.principal(&stored.owner)?,
        requester: fields.principal(&stored.requester)?,
        renewers: fields.principals(&stored.renewers)?,
        issue_ms: stored.issue_ms,
        expiry_ms: stored.expiry_ms,
        max_ms: stored.max_ms,
        fingerprint: stored.fingerprint,
    };
    Ok(Record::DelegationTokenSet(record.id, Some(Arc::new(token))))
}
