//! The records of `__consumer_offsets`.
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

mod consumer_groups;
mod share_groups;
mod streams_groups;

use bytes::Bytes;
use coordinator_shard::encoding::RecordDecodeError;
use wire::EncodeError;
use wire::internal_topics::group_metadata::MemberMetadata;
use wire::internal_topics::{
    self, GroupMetadataKey, GroupMetadataValue, OffsetCommitKey, OffsetCommitValue, RecordKey,
};

use crate::{Generation, GroupValue, MemberValue, OffsetValue, Record};

/// The version for offset values. Only the older version below has a field for an explicit expiry time.
const OFFSET_VERSION: i16 = 4;
const OFFSET_VERSION_WITH_EXPIRY: i16 = 1;
const GROUP_VERSION: i16 = 3;
/// The legacy key type of offsets. The format is otherwise identical.
const LEGACY_OFFSET_KIND: i16 = 0;
/// The wire value for an absent timestamp or epoch.
const NONE: i64 = -1;

/// Encodes a record's key and value.
///
/// # Errors
/// A string is too long for its field.
pub fn encode(record: &Record) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    match record {
        Record::Consumer { group, record } => consumer_groups::encode(group, record),
        Record::Share { group, record } => share_groups::encode(group, record),
        Record::Streams { group, record } => streams_groups::encode(group, record),
        Record::Group { group, value } => {
            let key = GroupMetadataKey {
                group: group.as_str().to_owned(),
            };
            let value = value
                .as_ref()
                .map(|value| internal_topics::encode_value(&group_to_wire(value), GROUP_VERSION));
            Ok((internal_topics::encode_key(&key)?, value.transpose()?))
        }
        Record::Offset {
            group,
            topic,
            partition,
            value,
        } => {
            let key = OffsetCommitKey {
                group: group.as_str().to_owned(),
                topic: topic.as_str().to_owned(),
                partition: *partition,
            };
            let value = value.as_ref().map(|value| {
                let version = value
                    .expire_timestamp_ms
                    .map_or(OFFSET_VERSION, |_| OFFSET_VERSION_WITH_EXPIRY);
                internal_topics::encode_value(&offset_to_wire(value), version)
            });
            Ok((internal_topics::encode_key(&key)?, value.transpose()?))
        }
    }
}

/// Decodes a key and value. Returns `None` for an unknown key type (T-36).
///
/// # Errors
/// The bytes are malformed or have a newer version.
pub fn decode(key: &Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordDecodeError> {
    match internal_topics::kind_of(key) {
        Some(LEGACY_OFFSET_KIND | OffsetCommitKey::KIND) => {
            let key: OffsetCommitKey = internal_topics::decode_key(key.clone())?;
            let value = value
                .map(internal_topics::decode_value::<OffsetCommitValue>)
                .transpose()?;
            Ok(Some(Record::Offset {
                group: key.group.into(),
                topic: key.topic.into(),
                partition: key.partition,
                value: value.map(offset_from_wire),
            }))
        }
        Some(GroupMetadataKey::KIND) => {
            let key: GroupMetadataKey = internal_topics::decode_key(key.clone())?;
            let value = value
                .map(internal_topics::decode_value::<GroupMetadataValue>)
                .transpose()?;
            Ok(Some(Record::Group {
                group: key.group.into(),
                value: value.map(group_from_wire),
            }))
        }
        Some(kind) if share_groups::KINDS.contains(&kind) => share_groups::decode(key, value),
        Some(kind) if streams_groups::KINDS.contains(&kind) => streams_groups::decode(key, value),
        _ => consumer_groups::decode(key, value),
    }
}

fn offset_to_wire(value: &OffsetValue) -> OffsetCommitValue {
    OffsetCommitValue {
        offset: value.offset,
        leader_epoch: value.leader_epoch.unwrap_or(-1),
        metadata: value.metadata.clone(),
        commit_timestamp: value.commit_timestamp_ms,
        expire_timestamp: value.expire_timestamp_ms.unwrap_or(NONE),
        topic_id: value.topic.map_or(ids::Uuid::ZERO, |topic| topic.0),
        is_mirrored: value.is_mirrored,
    }
}

fn offset_from_wire(value: OffsetCommitValue) -> OffsetValue {
    OffsetValue {
        offset: value.offset,
        leader_epoch: Some(value.leader_epoch).filter(|epoch| *epoch >= 0),
        metadata: value.metadata,
        commit_timestamp_ms: value.commit_timestamp,
        expire_timestamp_ms: Some(value.expire_timestamp).filter(|time| *time != NONE),
        topic: Some(value.topic_id).filter(|id| !id.is_zero()).map(ids::TopicId),
        is_mirrored: value.is_mirrored,
    }
}

fn group_to_wire(value: &GroupValue) -> GroupMetadataValue {
    let member = |member: &MemberValue| MemberMetadata {
        member_id: member.member.as_str().to_owned(),
        group_instance_id: member
            .instance
            .as_ref()
            .map(|instance| instance.as_str().to_owned()),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout: member.rebalance_timeout_ms,
        session_timeout: member.session_timeout_ms,
        subscription: member.subscription.clone(),
        assignment: member.assignment.clone(),
    };
    GroupMetadataValue {
        protocol_type: value.protocol_type.clone(),
        generation: value.generation.0,
        protocol: value.protocol.clone(),
        leader: value.leader.as_ref().map(|leader| leader.as_str().to_owned()),
        current_state_timestamp: value.state_timestamp_ms.unwrap_or(NONE),
        members: value.members.iter().map(member).collect(),
    }
}

fn group_from_wire(value: GroupMetadataValue) -> GroupValue {
    let member = |member: MemberMetadata| MemberValue {
        member: member.member_id.into(),
        instance: member.group_instance_id.map(Into::into),
        client_id: member.client_id,
        client_host: member.client_host,
        // The oldest version has a single timeout for both.
        rebalance_timeout_ms: match member.rebalance_timeout {
            -1 => member.session_timeout,
            timeout => timeout,
        },
        session_timeout_ms: member.session_timeout,
        subscription: member.subscription,
        assignment: member.assignment,
    };
    GroupValue {
        protocol_type: value.protocol_type,
        generation: Generation(value.generation),
        protocol: value.protocol,
        leader: value.leader.map(Into::into),
        state_timestamp_ms: Some(value.current_state_timestamp).filter(|time| *time != NONE),
        members: value.members.into_iter().map(member).collect(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use coordinator_shard::encoding::partition_ids;
    use ids::{TopicId, Uuid};

    use super::*;
    use crate::{
        ClassicMetadata, ClientInfo, ConsumerRecord, CurrentAssignment, GroupEpoch, MemberMetadata,
        MemberState, Protocol, ResolvedRegex, TargetEpoch,
    };

    fn round_trip(record: Record) {
        let (key, value) = encode(&record).unwrap();
        assert_eq!(decode(&key, value).unwrap(), Some(record));
    }

    #[test]
    fn records_round_trip() {
        let offset = OffsetValue {
            offset: 7,
            leader_epoch: Some(3),
            metadata: "grüße".into(),
            commit_timestamp_ms: 1000,
            expire_timestamp_ms: None,
            topic: Some(TopicId(Uuid(9))),
            is_mirrored: true,
        };
        let of = |value| Record::Offset {
            group: "g".into(),
            topic: "t".into(),
            partition: 1,
            value,
        };
        round_trip(of(Some(offset.clone())));
        round_trip(of(None));
        // The version with an expiry time has neither a leader epoch nor a topic ID.
        round_trip(of(Some(OffsetValue {
            leader_epoch: None,
            topic: None,
            is_mirrored: false,
            expire_timestamp_ms: Some(9000),
            ..offset
        })));
        let member = MemberValue {
            member: "m".into(),
            instance: Some("i".into()),
            client_id: "c".into(),
            client_host: "/h".into(),
            rebalance_timeout_ms: 1,
            session_timeout_ms: 2,
            subscription: Bytes::from_static(b"s"),
            assignment: Bytes::from_static(b"a"),
        };
        round_trip(Record::Group {
            group: "g".into(),
            value: Some(GroupValue {
                protocol_type: "consumer".into(),
                generation: Generation(4),
                protocol: Some("range".into()),
                leader: Some("m".into()),
                state_timestamp_ms: Some(5),
                members: vec![member],
            }),
        });
        round_trip(Record::Group {
            group: "g".into(),
            value: None,
        });
    }

    #[test]
    fn consumer_group_records_round_trip() {
        let partitions = || partition_ids(Uuid(9), &[0, 2]).chain(partition_ids(Uuid(11), &[1]));
        let member = MemberMetadata {
            instance: Some("i".into()),
            rack: Some("r".into()),
            client: ClientInfo {
                id: "c".into(),
                host: "/h".into(),
            },
            topic_names: Arc::new(["a".into(), "b".into()].into()),
            regex: Some("a.*".into()),
            rebalance_timeout_ms: 7,
            assignor: Some("range".into()),
            classic: Some(ClassicMetadata {
                session_timeout_ms: 8,
                protocols: vec![Protocol {
                    name: "range".into(),
                    metadata: Bytes::from_static(b"s"),
                }],
            }),
        };
        let current = CurrentAssignment {
            epoch: Generation(5),
            previous_epoch: Generation(4),
            state: MemberState::UnrevokedPartitions,
            assigned: partitions().zip((2..).map(Generation)).collect(),
            pending_revocation: partition_ids(Uuid(9), &[1]).zip([Generation(3)]).collect(),
        };
        let matches = ResolvedRegex {
            topics: Arc::clone(&member.topic_names),
            version: 3,
            timestamp_ms: 4,
        };
        let records = [
            ConsumerRecord::Metadata(Some(GroupEpoch {
                epoch: Generation(5),
                metadata_hash: -7,
            })),
            ConsumerRecord::Metadata(None),
            ConsumerRecord::TargetMetadata(Some(TargetEpoch {
                epoch: Generation(4),
                timestamp_ms: 6,
            })),
            ConsumerRecord::Member("m".into(), Some(Box::new(member))),
            ConsumerRecord::Member("m".into(), Some(Box::default())),
            ConsumerRecord::Target("m".into(), Some(Arc::new(partitions().collect()))),
            ConsumerRecord::Current("m".into(), Some(current)),
            ConsumerRecord::Current("m".into(), None),
            ConsumerRecord::Regex("a.*".into(), Some(matches)),
        ];
        for record in records {
            round_trip(Record::Consumer {
                group: "g".into(),
                record,
            });
        }
    }

    #[test]
    fn unknown_key_type_is_skipped_and_unknown_value_version_fails() {
        let unknown = Bytes::from_static(&[0, 99, 1]);
        assert_eq!(decode(&unknown, None).unwrap(), None);
        let key = OffsetCommitKey::default();
        let key = internal_topics::encode_key(&key).unwrap();
        assert!(decode(&key, Some(Bytes::from_static(&[0, 9]))).is_err());
    }
}
