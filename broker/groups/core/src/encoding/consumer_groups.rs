//! The records of consumer groups in `__consumer_offsets`.

use std::sync::Arc;

use bytes::Bytes;
use coordinator_shard::encoding::{
    RecordDecodeError, decode_entry, encode_entry, group_by_topic_id, partition_ids,
};
use wire::EncodeError;
use wire::internal_topics::consumer_group_current_member_assignment::TopicPartitions;
use wire::internal_topics::consumer_group_member_metadata::{ClassicMemberMetadata, ClassicProtocol};
use wire::internal_topics::consumer_group_target_assignment_member::TopicPartition;
use wire::internal_topics::{
    self, ConsumerGroupCurrentMemberAssignmentKey as CurrentKey,
    ConsumerGroupCurrentMemberAssignmentValue as CurrentValue, ConsumerGroupMemberMetadataKey as MemberKey,
    ConsumerGroupMemberMetadataValue as MemberValue, ConsumerGroupMetadataKey as MetadataKey,
    ConsumerGroupMetadataValue as MetadataValue, ConsumerGroupRegularExpressionKey as RegexKey,
    ConsumerGroupRegularExpressionValue as RegexValue, ConsumerGroupTargetAssignmentMemberKey as TargetKey,
    ConsumerGroupTargetAssignmentMemberValue as TargetValue,
    ConsumerGroupTargetAssignmentMetadataKey as TargetMetadataKey,
    ConsumerGroupTargetAssignmentMetadataValue as TargetMetadataValue, RecordKey,
};

use crate::{
    AssignedPartitions, ClassicMetadata, ClientInfo, ConsumerRecord, CurrentAssignment, Generation,
    GroupEpoch, GroupId, MemberMetadata, MemberState, Partitions, Protocol, Record, ResolvedRegex,
    TargetEpoch,
};

/// The member states, in the order of their codes.
const MEMBER_STATES: [MemberState; 3] = [
    MemberState::Stable,
    MemberState::UnrevokedPartitions,
    MemberState::UnreleasedPartitions,
];

/// Encodes a record's key and value.
pub fn encode(group: &GroupId, record: &ConsumerRecord) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let group_id = group.as_str().to_owned();
    match record {
        ConsumerRecord::Metadata(value) => {
            let value = value.map(|value| MetadataValue {
                epoch: value.epoch.0,
                metadata_hash: value.metadata_hash,
            });
            encode_entry(&MetadataKey { group_id }, value)
        }
        ConsumerRecord::TargetMetadata(value) => {
            let value = value.map(|value| TargetMetadataValue {
                assignment_epoch: value.epoch.0,
                assignment_timestamp: value.timestamp_ms,
            });
            encode_entry(&TargetMetadataKey { group_id }, value)
        }
        ConsumerRecord::Member(member, value) => {
            let member_id = member.as_str().to_owned();
            encode_entry(
                &MemberKey { group_id, member_id },
                value.as_deref().map(member_to_wire),
            )
        }
        ConsumerRecord::Target(member, value) => {
            let member_id = member.as_str().to_owned();
            encode_entry(
                &TargetKey { group_id, member_id },
                value.as_deref().map(target_to_wire),
            )
        }
        ConsumerRecord::Current(member, value) => {
            let member_id = member.as_str().to_owned();
            encode_entry(
                &CurrentKey { group_id, member_id },
                value.as_ref().map(current_to_wire),
            )
        }
        ConsumerRecord::Regex(regex, value) => {
            let value = value.as_ref().map(|value| RegexValue {
                topics: value.topics.iter().map(|name| name.as_str().to_owned()).collect(),
                version: value.version,
                timestamp: value.timestamp_ms,
            });
            encode_entry(
                &RegexKey {
                    group_id,
                    regular_expression: regex.clone(),
                },
                value,
            )
        }
    }
}

/// Decodes a key and value. Returns `None` if the key is not of a consumer group.
pub fn decode(key: &Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordDecodeError> {
    let (group, record) = match internal_topics::kind_of(key) {
        Some(MetadataKey::KIND) => {
            let (key, value) = decode_entry::<MetadataKey>(key, value)?;
            let value = value.map(|value| GroupEpoch {
                epoch: Generation(value.epoch),
                metadata_hash: value.metadata_hash,
            });
            (key.group_id, ConsumerRecord::Metadata(value))
        }
        Some(TargetMetadataKey::KIND) => {
            let (key, value) = decode_entry::<TargetMetadataKey>(key, value)?;
            let value = value.map(|value| TargetEpoch {
                epoch: Generation(value.assignment_epoch),
                timestamp_ms: value.assignment_timestamp,
            });
            (key.group_id, ConsumerRecord::TargetMetadata(value))
        }
        Some(MemberKey::KIND) => {
            let (key, value) = decode_entry::<MemberKey>(key, value)?;
            let value = value.map(|value| Box::new(member_from_wire(value)));
            (key.group_id, ConsumerRecord::Member(key.member_id.into(), value))
        }
        Some(TargetKey::KIND) => {
            let (key, value) = decode_entry::<TargetKey>(key, value)?;
            let value = value.map(|value| Arc::new(target_from_wire(&value)));
            (key.group_id, ConsumerRecord::Target(key.member_id.into(), value))
        }
        Some(CurrentKey::KIND) => {
            let (key, value) = decode_entry::<CurrentKey>(key, value)?;
            let value = value.as_ref().map(current_from_wire).transpose()?;
            (key.group_id, ConsumerRecord::Current(key.member_id.into(), value))
        }
        Some(RegexKey::KIND) => {
            let (key, value) = decode_entry::<RegexKey>(key, value)?;
            let value = value.map(|value| ResolvedRegex {
                topics: Arc::new(value.topics.into_iter().map(Into::into).collect()),
                version: value.version,
                timestamp_ms: value.timestamp,
            });
            (key.group_id, ConsumerRecord::Regex(key.regular_expression, value))
        }
        _ => return Ok(None),
    };
    Ok(Some(Record::Consumer {
        group: group.into(),
        record,
    }))
}

fn member_to_wire(member: &MemberMetadata) -> MemberValue {
    let protocol = |protocol: &Protocol| ClassicProtocol {
        name: protocol.name.clone(),
        metadata: protocol.metadata.clone(),
    };
    MemberValue {
        instance_id: member
            .instance
            .as_ref()
            .map(|instance| instance.as_str().to_owned()),
        rack_id: member.rack.clone(),
        client_id: member.client.id.clone(),
        client_host: member.client.host.clone(),
        subscribed_topic_names: member
            .topic_names
            .iter()
            .map(|name| name.as_str().to_owned())
            .collect(),
        subscribed_topic_regex: Some(member.regex.clone().unwrap_or_default()),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        server_assignor: member.assignor.clone(),
        classic_member_metadata: member.classic.as_ref().map(|classic| ClassicMemberMetadata {
            session_timeout_ms: classic.session_timeout_ms,
            supported_protocols: classic.protocols.iter().map(protocol).collect(),
        }),
    }
}

fn member_from_wire(value: MemberValue) -> MemberMetadata {
    // A slice would keep the whole buffer of the load in memory.
    let protocol = |protocol: ClassicProtocol| Protocol {
        name: protocol.name,
        metadata: Bytes::copy_from_slice(&protocol.metadata),
    };
    MemberMetadata {
        instance: value.instance_id.map(Into::into),
        rack: value.rack_id,
        client: ClientInfo {
            id: value.client_id,
            host: value.client_host,
        },
        topic_names: Arc::new(value.subscribed_topic_names.into_iter().map(Into::into).collect()),
        regex: value.subscribed_topic_regex.filter(|regex| !regex.is_empty()),
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        assignor: value.server_assignor,
        // Kafka's default for the field is a struct without protocols.
        classic: (value.classic_member_metadata)
            .filter(|classic| !classic.supported_protocols.is_empty())
            .map(|classic| ClassicMetadata {
                session_timeout_ms: classic.session_timeout_ms,
                protocols: classic.supported_protocols.into_iter().map(protocol).collect(),
            }),
    }
}

fn target_to_wire(target: &Partitions) -> TargetValue {
    let topics = group_by_topic_id(target).into_iter();
    TargetValue {
        topic_partitions: topics
            .map(|(topic, partitions)| TopicPartition {
                topic_id: topic.0,
                partitions,
            })
            .collect(),
    }
}

fn target_from_wire(value: &TargetValue) -> Partitions {
    let topics = value.topic_partitions.iter();
    topics
        .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
        .collect()
}

fn current_to_wire(current: &CurrentAssignment) -> CurrentValue {
    let to_wire = |assigned: &AssignedPartitions| {
        let mut epochs = assigned.values().map(|epoch| epoch.0);
        let topics = group_by_topic_id(assigned.keys())
            .into_iter()
            .map(|(topic, partitions)| TopicPartitions {
                topic_id: topic.0,
                assignment_epochs: Some(epochs.by_ref().take(partitions.len()).collect()),
                partitions,
            });
        topics.collect()
    };
    let code = (0..)
        .zip(MEMBER_STATES)
        .find(|(_, state)| *state == current.state);
    CurrentValue {
        member_epoch: current.epoch.0,
        previous_member_epoch: current.previous_epoch.0,
        state: code.expect("every state has a code").0,
        assigned_partitions: to_wire(&current.assigned),
        partitions_pending_revocation: to_wire(&current.pending_revocation),
    }
}

fn current_from_wire(value: &CurrentValue) -> Result<CurrentAssignment, RecordDecodeError> {
    let from_wire = |topics: &[TopicPartitions]| {
        let assigned = topics.iter().flat_map(|topic| {
            // Kafka before 4.3 stores no epoch for a partition.
            let epochs = topic.assignment_epochs.iter().flatten().copied();
            let epochs = epochs.chain(std::iter::repeat(value.member_epoch.max(0)));
            partition_ids(topic.topic_id, &topic.partitions).zip(epochs.map(Generation))
        });
        assigned.collect()
    };
    let state = usize::try_from(value.state)
        .ok()
        .and_then(|code| MEMBER_STATES.get(code));
    Ok(CurrentAssignment {
        epoch: Generation(value.member_epoch),
        previous_epoch: Generation(value.previous_member_epoch),
        state: *state.ok_or(RecordDecodeError::UnknownMemberState(value.state))?,
        assigned: from_wire(&value.assigned_partitions),
        pending_revocation: from_wire(&value.partitions_pending_revocation),
    })
}
