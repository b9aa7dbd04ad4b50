//! The stored form of the records about mirrors.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId, TopicId};
use prost::{Message, Oneof};

use super::encoded::RecordType;
use super::error::{DecodeError, check_size, malformed};
use super::fields::FieldReader;
use super::messages;
use super::security::{decode_acl, encode_acl};
use crate::mirror::{
    Mirror, MirrorChange, MirrorSettings, MirrorState, Recopy, RecordedPromotion, StopCause,
};
use crate::record::Record;
use crate::secret::Secret;

pub(super) const FIELDS: FieldReader = FieldReader {
    kind: RecordType::MirrorChanged,
};

/// A state is stored as its index.
const STATES: [MirrorState; 3] = [MirrorState::Running, MirrorState::Paused, MirrorState::Promoted];

#[derive(Clone, PartialEq, Message)]
pub(super) struct MirrorChanged {
    #[prost(string, tag = "1")]
    mirror: String,
    #[prost(oneof = "Change", tags = "2, 3, 4, 5, 6, 7, 8, 9, 10, 11")]
    change: Option<Change>,
}

#[derive(Clone, PartialEq, Oneof)]
enum Change {
    #[prost(message, tag = "2")]
    Set(StoredMirror),
    #[prost(uint32, tag = "3")]
    StateSet(u32),
    #[prost(bool, tag = "4")]
    Deleted(bool),
    #[prost(message, tag = "5")]
    TopicAdded(Topic),
    #[prost(message, tag = "6")]
    PartitionStopped(Stop),
    #[prost(message, tag = "7")]
    AclAdded(messages::Acl),
    #[prost(message, tag = "8")]
    AclRemoved(messages::Acl),
    #[prost(message, tag = "9")]
    PartitionStale(Stale),
    #[prost(message, tag = "10")]
    PartitionRecopied(StoredRecopy),
    #[prost(message, tag = "11")]
    PromotionRecorded(StoredPromotion),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Stale {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(int64, tag = "3")]
    from: i64,
}

#[derive(Clone, PartialEq, Message)]
struct StoredRecopy {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(int32, tag = "3")]
    leader_epoch: i32,
    #[prost(int64, tag = "4")]
    started_ms: i64,
}

#[derive(Clone, PartialEq, Message)]
struct StoredPromotion {
    #[prost(message, repeated, tag = "1")]
    topics: Vec<PromotedTopic>,
    #[prost(bool, tag = "2")]
    is_forced: bool,
}

#[derive(Clone, PartialEq, Message)]
struct PromotedTopic {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    /// A negative offset is unknown.
    #[prost(sint64, repeated, tag = "2")]
    offsets: Vec<i64>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredMirror {
    #[prost(message, optional, tag = "1")]
    settings: Option<Settings>,
    #[prost(string, tag = "2")]
    source_cluster_id: String,
    #[prost(uint32, tag = "3")]
    state: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Settings {
    #[prost(btree_map = "string, string", tag = "1")]
    client: BTreeMap<String, String>,
    #[prost(string, repeated, tag = "2")]
    topics: Vec<String>,
    #[prost(string, optional, tag = "3")]
    include: Option<String>,
    #[prost(string, optional, tag = "4")]
    exclude: Option<String>,
    #[prost(string, optional, tag = "5")]
    groups: Option<String>,
    #[prost(bool, tag = "6")]
    copies_acls: bool,
    #[prost(uint64, optional, tag = "7")]
    throttle: Option<u64>,
    #[prost(int32, optional, tag = "8")]
    replication_factor: Option<i32>,
    #[prost(btree_map = "string, string", tag = "9")]
    topic_configs: BTreeMap<String, String>,
    #[prost(message, repeated, tag = "10")]
    known_brokers: Vec<Address>,
}

#[derive(Clone, PartialEq, Message)]
struct Address {
    #[prost(string, tag = "1")]
    host: String,
    #[prost(uint32, tag = "2")]
    port: u32,
}

#[derive(Clone, PartialEq, Message)]
struct Topic {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(bytes = "bytes", optional, tag = "2")]
    source_id: Option<Bytes>,
    #[prost(int64, optional, tag = "3")]
    created_ms: Option<i64>,
}

/// Without either offset, the topic was recreated.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Stop {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(int64, optional, tag = "3")]
    truncated_below: Option<i64>,
    #[prost(int64, optional, tag = "4")]
    missed_marker_at: Option<i64>,
}

pub(super) fn encode_change(mirror: &str, change: &MirrorChange) -> MirrorChanged {
    let change = match change {
        MirrorChange::Set(mirror) => Change::Set(encode_mirror(mirror)),
        MirrorChange::StateSet(state) => Change::StateSet(encode_state(*state)),
        MirrorChange::Deleted => Change::Deleted(true),
        MirrorChange::TopicAdded {
            topic,
            source_id,
            created_ms,
        } => Change::TopicAdded(Topic {
            topic: encode_topic_id(*topic),
            source_id: source_id.map(encode_topic_id),
            created_ms: *created_ms,
        }),
        MirrorChange::PartitionStopped(id, cause) => Change::PartitionStopped(encode_stop(*id, *cause)),
        MirrorChange::PartitionStale(id, from) => Change::PartitionStale(encode_stale(*id, *from)),
        MirrorChange::PartitionRecopied(id, recopy) => Change::PartitionRecopied(StoredRecopy {
            topic: encode_topic_id(id.topic),
            index: id.index.0,
            leader_epoch: recopy.leader_epoch.0,
            started_ms: recopy.started_ms,
        }),
        MirrorChange::PromotionRecorded(promotion) => Change::PromotionRecorded(encode_promotion(promotion)),
        MirrorChange::AclAdded(acl) => Change::AclAdded(encode_acl(acl)),
        MirrorChange::AclRemoved(acl) => Change::AclRemoved(encode_acl(acl)),
    };
    MirrorChanged {
        mirror: mirror.to_owned(),
        change: Some(change),
    }
}

pub(super) fn decode_change(stored: MirrorChanged) -> Result<Record, DecodeError> {
    let change = match stored.change.ok_or(FIELDS.invalid("change"))? {
        Change::Set(mirror) => MirrorChange::Set(decode_mirror(mirror)?),
        Change::StateSet(state) => MirrorChange::StateSet(decode_state(state)?),
        Change::Deleted(_) => MirrorChange::Deleted,
        Change::TopicAdded(added) => MirrorChange::TopicAdded {
            topic: FIELDS.topic(&added.topic)?,
            source_id: added.source_id.map(|id| FIELDS.topic(&id)).transpose()?,
            created_ms: added.created_ms,
        },
        Change::PartitionStale(stale) => {
            let (id, from) = decode_stale(&stale)?;
            MirrorChange::PartitionStale(id, from)
        }
        Change::PartitionRecopied(stored) => {
            let recopy = Recopy {
                leader_epoch: LeaderEpoch(stored.leader_epoch),
                started_ms: stored.started_ms,
            };
            MirrorChange::PartitionRecopied(FIELDS.partition(&stored.topic, stored.index)?, recopy)
        }
        Change::PromotionRecorded(stored) => {
            MirrorChange::PromotionRecorded(Arc::new(decode_promotion(&stored)?))
        }
        Change::PartitionStopped(stop) => {
            let (id, cause) = decode_stop(&stop)?;
            MirrorChange::PartitionStopped(id, cause)
        }
        Change::AclAdded(acl) => MirrorChange::AclAdded(decode_acl(FIELDS, acl)?),
        Change::AclRemoved(acl) => MirrorChange::AclRemoved(decode_acl(FIELDS, acl)?),
    };
    Ok(Record::MirrorChanged(stored.mirror, change))
}

impl Mirror {
    /// Encodes the mirror for a broker's report, without its secrets.
    #[must_use]
    pub fn encode_without_secrets(&self) -> Bytes {
        let settings = Arc::new(self.settings.without_secrets());
        encode_mirror(&Self {
            settings,
            ..self.clone()
        })
        .encode_to_vec()
        .into()
    }

    /// Decodes the result of [`Self::encode_without_secrets`].
    ///
    /// # Errors
    /// The bytes are malformed or too long.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        check_size(bytes)?;
        decode_mirror(StoredMirror::decode(bytes).map_err(malformed)?)
    }
}

fn encode_mirror(mirror: &Mirror) -> StoredMirror {
    StoredMirror {
        settings: Some(encode_settings(&mirror.settings)),
        source_cluster_id: mirror.source_cluster_id.clone(),
        state: encode_state(mirror.state),
    }
}

fn decode_mirror(stored: StoredMirror) -> Result<Mirror, DecodeError> {
    Ok(Mirror {
        settings: Arc::new(decode_settings(
            stored.settings.ok_or(FIELDS.invalid("settings"))?,
        )),
        source_cluster_id: stored.source_cluster_id,
        state: decode_state(stored.state)?,
    })
}

pub(super) fn encode_settings(settings: &MirrorSettings) -> Settings {
    Settings {
        client: settings
            .client
            .iter()
            .map(|(key, value)| (key.clone(), value.reveal().to_owned()))
            .collect(),
        topics: settings.topics.iter().cloned().collect(),
        include: settings.include.clone(),
        exclude: settings.exclude.clone(),
        groups: settings.groups.clone(),
        copies_acls: settings.copies_acls,
        throttle: settings.throttle,
        replication_factor: settings.replication_factor,
        topic_configs: settings.topic_configs.clone(),
        known_brokers: settings
            .known_brokers
            .iter()
            .map(|(host, port)| Address {
                host: host.clone(),
                port: (*port).into(),
            })
            .collect(),
    }
}

pub(super) fn decode_settings(settings: Settings) -> MirrorSettings {
    MirrorSettings {
        client: settings
            .client
            .into_iter()
            .map(|(key, value)| (key, Secret::new(value)))
            .collect(),
        topics: settings.topics.into_iter().collect(),
        include: settings.include,
        exclude: settings.exclude,
        groups: settings.groups,
        copies_acls: settings.copies_acls,
        throttle: settings.throttle,
        replication_factor: settings.replication_factor,
        topic_configs: settings.topic_configs,
        known_brokers: settings
            .known_brokers
            .into_iter()
            .filter_map(|address| Some((address.host, address.port.try_into().ok()?)))
            .collect(),
    }
}

pub(super) fn encode_state(state: MirrorState) -> u32 {
    let numbered = (0..).zip(STATES).find(|(_, candidate)| *candidate == state);
    numbered.expect("every state must have a number").0
}

pub(super) fn decode_state(number: u32) -> Result<MirrorState, DecodeError> {
    STATES
        .get(number as usize)
        .copied()
        .ok_or(FIELDS.invalid("state"))
}

pub(super) fn encode_topic_id(id: TopicId) -> Bytes {
    Bytes::copy_from_slice(&id.0.to_bytes())
}

pub(super) fn encode_stop(id: PartitionId, cause: StopCause) -> Stop {
    let (truncated_below, missed_marker_at) = match cause {
        StopCause::Truncated(end) => (Some(end.0), None),
        StopCause::MissedMarker(first) => (None, Some(first.0)),
        StopCause::Recreated => (None, None),
    };
    Stop {
        topic: encode_topic_id(id.topic),
        index: id.index.0,
        truncated_below,
        missed_marker_at,
    }
}

pub(super) fn decode_stop(stop: &Stop) -> Result<(PartitionId, StopCause), DecodeError> {
    let cause = match (stop.truncated_below, stop.missed_marker_at) {
        (Some(end), _) => StopCause::Truncated(Offset(end)),
        (None, Some(first)) => StopCause::MissedMarker(Offset(first)),
        (None, None) => StopCause::Recreated,
    };
    Ok((FIELDS.partition(&stop.topic, stop.index)?, cause))
}

pub(super) fn encode_stale(id: PartitionId, from: Offset) -> Stale {
    Stale {
        topic: encode_topic_id(id.topic),
        index: id.index.0,
        from: from.0,
    }
}

pub(super) fn decode_stale(stale: &Stale) -> Result<(PartitionId, Offset), DecodeError> {
    Ok((FIELDS.partition(&stale.topic, stale.index)?, Offset(stale.from)))
}

fn encode_promotion(promotion: &RecordedPromotion) -> StoredPromotion {
    let topics = promotion.offsets.iter().map(|(topic, offsets)| PromotedTopic {
        topic: encode_topic_id(*topic),
        offsets: encode_offsets(offsets),
    });
    StoredPromotion {
        topics: topics.collect(),
        is_forced: promotion.is_forced,
    }
}

fn decode_promotion(stored: &StoredPromotion) -> Result<RecordedPromotion, DecodeError> {
    let decode =
        |promoted: &PromotedTopic| Ok((FIELDS.topic(&promoted.topic)?, decode_offsets(&promoted.offsets)));
    Ok(RecordedPromotion {
        is_forced: stored.is_forced,
        offsets: stored
            .topics
            .iter()
            .map(decode)
            .collect::<Result<_, DecodeError>>()?,
    })
}

pub(super) fn encode_offsets(offsets: &[Option<Offset>]) -> Vec<i64> {
    offsets
        .iter()
        .map(|offset| offset.map_or(-1, |known| known.0))
        .collect()
}

pub(super) fn decode_offsets(numbers: &[i64]) -> Vec<Option<Offset>> {
    numbers
        .iter()
        .map(|number| (*number >= 0).then_some(Offset(*number)))
        .collect()
}
