//! The records of share groups in `__consumer_offsets`.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use coordinator_shard::encoding::{
    RecordDecodeError, decode_entry, encode_entry, group_by_topic_id, partition_ids,
};
use ids::{PartitionIndex, TopicId};
use wire::EncodeError;
use wire::internal_topics::share_group_current_member_assignment::TopicPartitions;
use wire::internal_topics::share_group_state_partition_metadata::{TopicInfo, TopicPartitionsInfo};
use wire::internal_topics::share_group_target_assignment_member::TopicPartition;
use wire::internal_topics::{
    self, RecordKey, ShareGroupCurrentMemberAssignmentKey as CurrentKey,
    ShareGroupCurrentMemberAssignmentValue as CurrentValue, ShareGroupMemberMetadataKey as MemberKey,
    ShareGroupMemberMetadataValue as MemberValue, ShareGroupMetadataKey as MetadataKey,
    ShareGroupMetadataValue as MetadataValue, ShareGroupStatePartitionMetadataKey as StateKey,
    ShareGroupStatePartitionMetadataValue as StateValue, ShareGroupTargetAssignmentMemberKey as TargetKey,
    ShareGroupTargetAssignmentMemberValue as TargetValue,
    ShareGroupTargetAssignmentMetadataKey as TargetMetadataKey,
    ShareGroupTargetAssignmentMetadataValue as TargetMetadataValue,
};

use crate::{
    ClientInfo, Generation, GroupEpoch, GroupId, NamedPartitions, Record, ShareAssignment,
    ShareMemberMetadata, ShareRecord, StatePartitions, TargetEpoch,
};

/// The key types of share groups.
pub const KINDS: RangeInclusive<i16> = MemberKey::KIND..=StateKey::KIND;

/// Encodes a record's key and value.
pub fn encode(group: &GroupId, record: &ShareRecord) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let group_id = group.as_str().to_owned();
    match record {
        ShareRecord::Metadata(value) => {
            let value = value.map(|value| MetadataValue {
                epoch: value.epoch.0,
                metadata_hash: value.metadata_hash,
            });
            encode_entry(&MetadataKey { group_id }, value)
        }
        ShareRecord::TargetMetadata(value) => {
            let value = value.map(|value| TargetMetadataValue {
                assignment_epoch: value.epoch.0,
                assignment_timestamp: value.timestamp_ms,
            });
            encode_entry(&TargetMetadataKey { group_id }, value)
        }
        ShareRecord::Member(member, value) => {
            let member_id = member.as_str().to_owned();
            encode_entry(
                &MemberKey { group_id, member_id },
                value.as_ref().map(member_to_wire),
            )
        }
        ShareRecord::Target(member, value) => {
            let member_id = member.as_str().to_owned();
            let value = value.as_deref().map(|target| {
                let topics = group_by_topic_id(target).into_iter();
                let topics = topics.map(|(topic, partitions)| TopicPartition {
                    topic_id: topic.0,
                    partitions,
                });
                TargetValue {
                    topic_partitions: topics.collect(),
                }
            });
            encode_entry(&TargetKey { group_id, member_id }, value)
        }
        ShareRecord::Current(member, value) => {
            let member_id = member.as_str().to_owned();
            encode_entry(
                &CurrentKey { group_id, member_id },
                value.as_ref().map(current_to_wire),
            )
        }
        ShareRecord::StatePartitions(value) => {
            encode_entry(&StateKey { group_id }, value.as_ref().map(state_to_wire))
        }
    }
}

/// Decodes a key and value. Returns `None` if the key is not of a share group.
pub fn decode(key: &Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordDecodeError> {
    let (group, record) = match internal_topics::kind_of(key) {
        Some(MetadataKey::KIND) => {
            let (key, value) = decode_entry::<MetadataKey>(key, value)?;
            let value = value.map(|value| GroupEpoch {
                epoch: Generation(value.epoch),
                metadata_hash: value.metadata_hash,
            });
            (key.group_id, ShareRecord::Metadata(value))
        }
        Some(TargetMetadataKey::KIND) => {
            let (key, value) = decode_entry::<TargetMetadataKey>(key, value)?;
            let value = value.map(|value| TargetEpoch {
                epoch: Generation(value.assignment_epoch),
                timestamp_ms: value.assignment_timestamp,
            });
            (key.group_id, ShareRecord::TargetMetadata(value))
        }
        Some(MemberKey::KIND) => {
            let (key, value) = decode_entry::<MemberKey>(key, value)?;
            (
                key.group_id,
                ShareRecord::Member(key.member_id.into(), value.map(member_from_wire)),
            )
        }
        Some(TargetKey::KIND) => {
            let (key, value) = decode_entry::<TargetKey>(key, value)?;
            let value = value.map(|value| {
                let topics = value.topic_partitions.iter();
                Arc::new(
                    topics
                        .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
                        .collect(),
                )
            });
            (key.group_id, ShareRecord::Target(key.member_id.into(), value))
        }
        Some(CurrentKey::KIND) => {
            let (key, value) = decode_entry::<CurrentKey>(key, value)?;
            (
                key.group_id,
                ShareRecord::Current(key.member_id.into(), value.as_ref().map(current_from_wire)),
            )
        }
        Some(StateKey::KIND) => {
            let (key, value) = decode_entry::<StateKey>(key, value)?;
            (
                key.group_id,
                ShareRecord::StatePartitions(value.map(state_from_wire)),
            )
        }
        _ => return Ok(None),
    };
    Ok(Some(Record::Share {
        group: group.into(),
        record,
    }))
}

fn member_to_wire(member: &ShareMemberMetadata) -> MemberValue {
    MemberValue {
        rack_id: member.rack.clone(),
        client_id: member.client.id.clone(),
        client_host: member.client.host.clone(),
        subscribed_topic_names: member.topic_names.iter().map(ToString::to_string).collect(),
    }
}

fn member_from_wire(value: MemberValue) -> ShareMemberMetadata {
    ShareMemberMetadata {
        rack: value.rack_id,
        client: ClientInfo {
            id: value.client_id,
            host: value.client_host,
        },
        topic_names: Arc::new(value.subscribed_topic_names.into_iter().map(Into::into).collect()),
    }
}

fn current_to_wire(current: &ShareAssignment) -> CurrentValue {
    let topics = group_by_topic_id(&*current.partitions).into_iter();
    CurrentValue {
        member_epoch: current.epoch.0,
        previous_member_epoch: current.previous_epoch.0,
        // A member of a share group is always stable.
        state: 0,
        assigned_partitions: topics
            .map(|(topic, partitions)| TopicPartitions {
                topic_id: topic.0,
                partitions,
            })
            .collect(),
    }
}

fn current_from_wire(value: &CurrentValue) -> ShareAssignment {
    let topics = value.assigned_partitions.iter();
    ShareAssignment {
        epoch: Generation(value.member_epoch),
        previous_epoch: Generation(value.previous_member_epoch),
        partitions: Arc::new(
            topics
                .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
                .collect(),
        ),
    }
}

fn state_to_wire(state: &StatePartitions) -> StateValue {
    let to_wire = |topics: &NamedPartitions| {
        let topics = topics.iter().map(|(topic, (name, indexes))| TopicPartitionsInfo {
            topic_id: topic.0,
            topic_name: name.to_string(),
            partitions: indexes.iter().map(|index| index.0).collect(),
        });
        topics.collect()
    };
    let deleting = state.deleting.iter().map(|(topic, name)| TopicInfo {
        topic_id: topic.0,
        topic_name: name.to_string(),
    });
    StateValue {
        initializing_topics: to_wire(&state.initializing),
        initialized_topics: to_wire(&state.initialized),
        deleting_topics: deleting.collect(),
    }
}

fn state_from_wire(value: StateValue) -> StatePartitions {
    let from_wire = |topics: Vec<TopicPartitionsInfo>| {
        let topics = topics.into_iter().map(|topic| {
            let indexes = topic.partitions.into_iter().map(PartitionIndex).collect();
            (TopicId(topic.topic_id), (topic.topic_name.into(), indexes))
        });
        topics.collect()
    };
    let deleting = value
        .deleting_topics
        .into_iter()
        .map(|topic| (TopicId(topic.topic_id), topic.topic_name.into()));
    StatePartitions {
        initializing: from_wire(value.initializing_topics),
        initialized: from_wire(value.initialized_topics),
        deleting: deleting.collect(),
    }
}
