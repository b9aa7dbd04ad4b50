//! The protobuf messages of stored records, version 1 of each. A field is never renumbered and never changes its
//! meaning.

use bytes::Bytes;
use prost::Message;

use super::encoded::EncodedRecord;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Batch {
    #[prost(uint64, tag = "1")]
    pub decided_in_term: u64,
    #[prost(int64, tag = "2")]
    pub base_offset: i64,
    #[prost(message, optional, tag = "3")]
    pub provenance: Option<Provenance>,
    #[prost(message, repeated, tag = "4")]
    pub records: Vec<StoredRecord>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Provenance {
    #[prost(string, tag = "1")]
    pub actor: String,
    #[prost(string, tag = "2")]
    pub client_id: String,
    #[prost(string, tag = "3")]
    pub request_id: String,
    #[prost(int64, tag = "4")]
    pub wall_time_ms: i64,
    // Older releases skip these two fields. Replay does not depend on them.
    #[prost(string, tag = "5")]
    pub client_host: String,
    #[prost(string, tag = "6")]
    pub reason: String,
    /// Older releases skip this field too.
    #[prost(sint64, tag = "25")]
    pub clock_jump_ms: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct StoredRecord {
    #[prost(uint32, tag = "1")]
    pub record_type: u32,
    #[prost(uint32, tag = "2")]
    pub version: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
}

impl From<EncodedRecord> for StoredRecord {
    fn from(encoded: EncodedRecord) -> Self {
        let EncodedRecord {
            record_type,
            version,
            bytes,
        } = encoded;
        Self {
            record_type,
            version,
            bytes,
        }
    }
}

impl From<StoredRecord> for EncodedRecord {
    fn from(stored: StoredRecord) -> Self {
        let StoredRecord {
            record_type,
            version,
            bytes,
        } = stored;
        Self {
            record_type,
            version,
            bytes,
        }
    }
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Empty {}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Endpoint {
    #[prost(string, tag = "1")]
    pub listener: String,
    #[prost(string, tag = "2")]
    pub host: String,
    #[prost(uint32, tag = "3")]
    pub port: u32,
    #[prost(uint32, tag = "4")]
    pub security: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Feature {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(int32, tag = "2")]
    pub min: i32,
    #[prost(int32, tag = "3")]
    pub max: i32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct BrokerRegistered {
    #[prost(int32, tag = "1")]
    pub broker: i32,
    #[prost(int64, tag = "2")]
    pub epoch: i64,
    #[prost(int64, optional, tag = "3")]
    pub registered_at: Option<i64>,
    #[prost(bytes = "bytes", tag = "4")]
    pub incarnation: Bytes,
    #[prost(message, repeated, tag = "5")]
    pub endpoints: Vec<Endpoint>,
    #[prost(message, repeated, tag = "6")]
    pub features: Vec<Feature>,
    #[prost(string, optional, tag = "7")]
    pub rack: Option<String>,
    /// Concatenated IDs of 16 bytes each.
    #[prost(bytes = "bytes", tag = "8")]
    pub directories: Bytes,
    #[prost(bool, tag = "9")]
    pub fenced: bool,
    #[prost(bool, tag = "10")]
    pub in_controlled_shutdown: bool,
    /// Older releases skip this field.
    #[prost(uint32, optional, tag = "25")]
    pub static_min_isr: Option<u32>,
    /// Older releases skip this field.
    #[prost(bool, tag = "26")]
    pub has_object_store: bool,
    /// Older releases skip this field.
    #[prost(bool, tag = "27")]
    pub is_ephemeral: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct BrokerRegistrationChanged {
    #[prost(int32, tag = "1")]
    pub broker: i32,
    #[prost(int64, tag = "2")]
    pub epoch: i64,
    #[prost(bool, optional, tag = "3")]
    pub fenced: Option<bool>,
    #[prost(bool, optional, tag = "4")]
    pub in_controlled_shutdown: Option<bool>,
    #[prost(bytes = "bytes", optional, tag = "5")]
    pub directories: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct BrokerUnregistered {
    #[prost(int32, tag = "1")]
    pub broker: i32,
    #[prost(int64, tag = "2")]
    pub epoch: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct DirectoriesCordoned {
    #[prost(int32, tag = "1")]
    pub broker: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub directories: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct TopicCreated {
    #[prost(bytes = "bytes", tag = "1")]
    pub topic: Bytes,
    #[prost(string, tag = "2")]
    pub name: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct TopicDeleted {
    #[prost(bytes = "bytes", tag = "1")]
    pub topic: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PartitionCreated {
    #[prost(bytes = "bytes", tag = "1")]
    pub topic: Bytes,
    #[prost(int32, tag = "2")]
    pub index: i32,
    #[prost(int32, repeated, tag = "3")]
    pub replicas: Vec<i32>,
    #[prost(bytes = "bytes", tag = "4")]
    pub directories: Bytes,
    #[prost(int32, repeated, tag = "5")]
    pub isr: Vec<i32>,
    #[prost(int32, repeated, tag = "6")]
    pub elr: Vec<i32>,
    #[prost(int32, optional, tag = "7")]
    pub last_known_leader: Option<i32>,
    #[prost(int32, repeated, tag = "8")]
    pub adding_replicas: Vec<i32>,
    #[prost(int32, repeated, tag = "9")]
    pub removing_replicas: Vec<i32>,
    #[prost(int32, optional, tag = "10")]
    pub leader: Option<i32>,
    #[prost(uint32, tag = "11")]
    pub recovery: u32,
    #[prost(int32, tag = "12")]
    pub leader_epoch: i32,
    #[prost(int32, tag = "13")]
    pub epoch: i32,
    /// Older releases skip this field.
    #[prost(int32, optional, tag = "25")]
    pub last_unclean_epoch: Option<i32>,
    #[prost(int32, repeated, tag = "26")]
    pub last_known_elr: Vec<i32>,
    #[prost(uint32, optional, tag = "27")]
    pub retained_min_isr: Option<u32>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct BrokerList {
    #[prost(int32, repeated, tag = "1")]
    pub ids: Vec<i32>,
}

/// A broker ID. An absent field means no broker.
#[derive(Clone, PartialEq, Message)]
pub(super) struct OptionalBroker {
    #[prost(int32, optional, tag = "1")]
    pub id: Option<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PartitionChanged {
    #[prost(bytes = "bytes", tag = "1")]
    pub topic: Bytes,
    #[prost(int32, tag = "2")]
    pub index: i32,
    #[prost(message, optional, tag = "3")]
    pub isr: Option<BrokerList>,
    #[prost(message, optional, tag = "4")]
    pub leader: Option<OptionalBroker>,
    #[prost(message, optional, tag = "5")]
    pub elr: Option<BrokerList>,
    #[prost(message, optional, tag = "6")]
    pub last_known_leader: Option<OptionalBroker>,
    #[prost(message, optional, tag = "7")]
    pub replicas: Option<BrokerList>,
    #[prost(bytes = "bytes", optional, tag = "8")]
    pub directories: Option<Bytes>,
    #[prost(message, optional, tag = "9")]
    pub adding_replicas: Option<BrokerList>,
    #[prost(message, optional, tag = "10")]
    pub removing_replicas: Option<BrokerList>,
    #[prost(uint32, optional, tag = "11")]
    pub recovery: Option<u32>,
    #[prost(message, optional, tag = "26")]
    pub last_known_elr: Option<BrokerList>,
    #[prost(bool, tag = "27")]
    pub releases_min_isr: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ConfigChanged {
    /// 2 topic, 4 broker (every broker when `broker` is absent), 16 client metrics, 32 group: Kafka's numbers.
    #[prost(uint32, tag = "1")]
    pub kind: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(int32, optional, tag = "3")]
    pub broker: Option<i32>,
    #[prost(string, tag = "4")]
    pub key: String,
    #[prost(string, optional, tag = "5")]
    pub value: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct FeatureLevelSet {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(int32, tag = "2")]
    pub level: i32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ProducerIdsAllocated {
    #[prost(int32, tag = "1")]
    pub broker: i32,
    #[prost(int64, tag = "2")]
    pub broker_epoch: i64,
    #[prost(int64, tag = "3")]
    pub next: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct EligibleReplicasCleared {
    #[prost(bytes = "bytes", optional, tag = "1")]
    pub topic: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct MinIsrRetained {
    #[prost(bytes = "bytes", optional, tag = "1")]
    pub topic: Option<Bytes>,
    #[prost(uint32, tag = "2")]
    pub lowered_to: u32,
}

/// An ACL. The numbers are Kafka's.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Acl {
    #[prost(uint32, tag = "1")]
    pub resource_type: u32,
    #[prost(uint32, tag = "2")]
    pub pattern_type: u32,
    #[prost(string, tag = "3")]
    pub name: String,
    #[prost(string, tag = "4")]
    pub principal: String,
    #[prost(string, tag = "5")]
    pub host: String,
    #[prost(uint32, tag = "6")]
    pub operation: u32,
    #[prost(uint32, tag = "7")]
    pub permission: u32,
}

/// A quota entity name. An absent field means the default entity.
#[derive(Clone, PartialEq, Message)]
pub(super) struct EntityName {
    #[prost(string, optional, tag = "1")]
    pub name: Option<String>,
}

/// A quota for either an IP address, or for a user, a client ID or both.
#[derive(Clone, PartialEq, Message)]
pub(super) struct QuotaSet {
    #[prost(message, optional, tag = "1")]
    pub user: Option<EntityName>,
    #[prost(message, optional, tag = "2")]
    pub client: Option<EntityName>,
    #[prost(message, optional, tag = "3")]
    pub ip: Option<EntityName>,
    #[prost(string, tag = "4")]
    pub key: String,
    #[prost(double, optional, tag = "5")]
    pub rate: Option<f64>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ScramCredentialSet {
    #[prost(string, tag = "1")]
    pub user: String,
    #[prost(uint32, tag = "2")]
    pub mechanism: u32,
    /// An absent field removes the credential.
    #[prost(message, optional, tag = "3")]
    pub credential: Option<ScramCredential>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ScramCredential {
    #[prost(bytes = "bytes", tag = "1")]
    pub salt: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub stored_key: Bytes,
    #[prost(bytes = "bytes", tag = "3")]
    pub server_key: Bytes,
    #[prost(int32, tag = "4")]
    pub iterations: i32,
}
