//! The stored form of a policy, which requests and reports use too.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;

use super::encoded::RecordType;
use super::error::DecodeError;
use super::fields::FieldReader;
use crate::principal::Principal;
use crate::record::Record;
use crate::topic_policy::{Bounds, ConfigLimit, Policy};

const FIELDS: FieldReader = FieldReader {
    kind: RecordType::PolicySet,
};

#[derive(Clone, PartialEq, Message)]
pub(super) struct PolicySet {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "bytes", optional, tag = "2")]
    policy: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredPolicy {
    #[prost(string, repeated, tag = "1")]
    topic_prefixes: Vec<String>,
    #[prost(string, repeated, tag = "2")]
    principals: Vec<String>,
    #[prost(string, optional, tag = "3")]
    names: Option<String>,
    #[prost(message, required, tag = "4")]
    partitions: StoredBounds,
    #[prost(message, required, tag = "5")]
    replication_factor: StoredBounds,
    #[prost(int64, optional, tag = "6")]
    total_partitions: Option<i64>,
    #[prost(message, repeated, tag = "7")]
    configs: Vec<StoredLimit>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredBounds {
    #[prost(int64, optional, tag = "1")]
    min: Option<i64>,
    #[prost(int64, optional, tag = "2")]
    max: Option<i64>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredLimit {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    range: Option<StoredBounds>,
    #[prost(string, repeated, tag = "3")]
    one_of: Vec<String>,
}

impl Policy {
    /// Far above the size of any valid policy.
    const ENCODED_BYTES_MAX: usize = 1 << 20;

    /// Encodes the policy. The result is never empty.
    pub fn encode(&self) -> Bytes {
        let bounds = |Bounds { min, max }| StoredBounds { min, max };
        let configs = self.configs.clone().into_iter().map(|(key, limit)| match limit {
            ConfigLimit::Range(range) => StoredLimit {
                key,
                range: Some(bounds(range)),
                one_of: Vec::new(),
            },
            ConfigLimit::OneOf(one_of) => StoredLimit {
                key,
                range: None,
                one_of,
            },
        });
        let stored = StoredPolicy {
            topic_prefixes: self.topic_prefixes.clone(),
            principals: self.principals.iter().map(Principal::to_string).collect(),
            names: self.names.clone(),
            partitions: bounds(self.partitions),
            replication_factor: bounds(self.replication_factor),
            total_partitions: self.total_partitions,
            configs: configs.collect(),
        };
        stored.encode_to_vec().into()
    }

    /// Decodes a policy.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        if bytes.len() > Self::ENCODED_BYTES_MAX {
            return Err(FIELDS.invalid("policy"));
        }
        let stored = StoredPolicy::decode(bytes).map_err(|_| FIELDS.invalid("policy"))?;
        let bounds = |StoredBounds { min, max }| Bounds { min, max };
        let configs = stored.configs.into_iter().map(|limit| match limit.range {
            Some(range) => (limit.key, ConfigLimit::Range(bounds(range))),
            None => (limit.key, ConfigLimit::OneOf(limit.one_of)),
        });
        Ok(Self {
            topic_prefixes: stored.topic_prefixes,
            principals: FIELDS.principals(&stored.principals)?,
            names: stored.names,
            partitions: bounds(stored.partitions),
            replication_factor: bounds(stored.replication_factor),
            total_partitions: stored.total_partitions,
            configs: configs.collect(),
        })
    }
}

pub(super) fn encode(name: &str, policy: Option<&Policy>) -> PolicySet {
    PolicySet {
        name: name.to_owned(),
        policy: policy.map(Policy::encode),
    }
}

pub(super) fn decode(stored: PolicySet) -> Result<Record, DecodeError> {
    let policy = stored.policy.as_deref().map(Policy::decode).transpose()?;
    Ok(Record::PolicySet(stored.name, policy.map(Arc::new)))
}
