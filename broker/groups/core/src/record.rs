//! The typed records of the group coordinator. The shell encodes them in Kafka's formats.

use std::collections::BTreeMap;

use bytes::Bytes;
use ids::TopicId;

use super::consumer_record::ConsumerRecord;
use super::share_record::ShareRecord;
use super::streams_record::StreamsRecord;
use super::types::{Generation, GroupId, InstanceId, MemberId, TopicName};

/// One record of a partition of `__consumer_offsets`. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// A classic group with its members.
    Group {
        group: GroupId,
        value: Option<GroupValue>,
    },
    /// A part of a consumer group.
    Consumer { group: GroupId, record: ConsumerRecord },
    /// A part of a share group.
    Share { group: GroupId, record: ShareRecord },
    /// A part of a streams group.
    Streams { group: GroupId, record: StreamsRecord },
    /// A committed offset.
    Offset {
        group: GroupId,
        topic: TopicName,
        partition: i32,
        value: Option<OffsetValue>,
    },
}

impl Record {
    /// Returns the ID of the record's group.
    #[must_use]
    pub fn group(&self) -> &GroupId {
        let (Self::Group { group, .. }
        | Self::Consumer { group, .. }
        | Self::Share { group, .. }
        | Self::Streams { group, .. }
        | Self::Offset { group, .. }) = self;
        group
    }

    /// Returns the member that the record is about.
    pub(super) fn member(&self) -> Option<&MemberId> {
        match self {
            Self::Consumer { record, .. } => record.member(),
            Self::Share { record, .. } => record.member(),
            Self::Streams { record, .. } => record.member(),
            Self::Group { .. } | Self::Offset { .. } => None,
        }
    }

    /// Returns true if the record stores the epoch of a group that is not classic.
    pub(super) fn is_group_epoch(&self) -> bool {
        matches!(
            self,
            Self::Consumer {
                record: ConsumerRecord::Metadata(Some(_)),
                ..
            } | Self::Share {
                record: ShareRecord::Metadata(Some(_)),
                ..
            } | Self::Streams {
                record: StreamsRecord::Metadata(Some(_)),
                ..
            }
        )
    }

    /// Returns an upper bound of the size of the encoded key and value.
    pub(super) fn size_bytes(&self) -> usize {
        const FIXED_BYTES: usize = 64;
        let member_bytes = |member: &MemberValue| {
            let instance = member.instance.as_ref().map_or("", InstanceId::as_str);
            let texts = [
                member.member.as_str(),
                instance,
                &member.client_id,
                &member.client_host,
            ];
            24 + texts.map(str::len).iter().sum::<usize>()
                + member.subscription.len()
                + member.assignment.len()
        };
        let rest = match self {
            Self::Group { value, .. } => {
                let members = value.iter().flat_map(|value| &value.members);
                4 * FIXED_BYTES + members.map(member_bytes).sum::<usize>()
            }
            Self::Consumer { record, .. } => record.size_bytes(),
            Self::Share { record, .. } => record.size_bytes(),
            Self::Streams { record, .. } => record.size_bytes(),
            Self::Offset { topic, value, .. } => {
                FIXED_BYTES + topic.as_str().len() + value.as_ref().map_or(0, |value| value.metadata.len())
            }
        };
        self.group().as_str().len() + rest
    }
}

/// A classic group at the end of a rebalance, or without members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "GroupMetadataValue")]
pub struct GroupValue {
    /// The protocol type, such as `consumer`. Empty if the group has never had a member.
    pub protocol_type: String,
    pub generation: Generation,
    /// The selected protocol.
    pub protocol: Option<String>,
    pub leader: Option<MemberId>,
    /// The time of the last state change, in ms since 1970.
    pub state_timestamp_ms: Option<i64>,
    pub members: Vec<MemberValue>,
}

/// A member of a classic group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberValue {
    pub member: MemberId,
    /// Set for a static member.
    pub instance: Option<InstanceId>,
    pub client_id: String,
    pub client_host: String,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// The member's metadata for the selected protocol.
    pub subscription: Bytes,
    pub assignment: Bytes,
}

/// A committed offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "OffsetAndMetadata")]
#[doc(alias = "OffsetCommitValue")]
pub struct OffsetValue {
    /// The offset of the next record to consume.
    pub offset: i64,
    /// The leader epoch of the last consumed record.
    pub leader_epoch: Option<i32>,
    pub metadata: String,
    /// The commit time, in ms since 1970.
    pub commit_timestamp_ms: i64,
    /// The expiry time in ms since 1970, if the client set a retention time.
    pub expire_timestamp_ms: Option<i64>,
    /// The topic ID, which keeps a recreated topic from inheriting the offset.
    pub topic: Option<TopicId>,
    /// A mirror has committed the offset, and no client since.
    pub is_mirrored: bool,
}

/// Applies the value or the tombstone of a record to a map.
pub(super) fn put<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}
