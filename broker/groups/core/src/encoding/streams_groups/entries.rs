//! The keys of a streams group's records, and the values of the group and its members.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use coordinator_shard::encoding::{RecordDecodeError, decode_entry, encode_entry};
use wire::EncodeError;
use wire::internal_topics::streams_group_member_metadata::{Endpoint, KeyValue};
use wire::internal_topics::streams_group_metadata::LastAssignmentConfig;
use wire::internal_topics::{
    self, RecordKey, StreamsGroupCurrentMemberAssignmentKey as CurrentKey,
    StreamsGroupMemberMetadataKey as MemberKey, StreamsGroupMemberMetadataValue as MemberValue,
    StreamsGroupMetadataKey as MetadataKey, StreamsGroupMetadataValue as MetadataValue,
    StreamsGroupTargetAssignmentMemberKey as TargetKey,
    StreamsGroupTargetAssignmentMetadataKey as TargetMetadataKey,
    StreamsGroupTargetAssignmentMetadataValue as TargetMetadataValue, StreamsGroupTopologyKey as TopologyKey,
};

use super::assignments::{current_from_wire, current_to_wire, target_from_wire, target_to_wire};
use super::topology::{topology_from_wire, topology_to_wire};
use crate::{
    ClientInfo, Generation, GroupId, Record, StreamsGroupEpoch, StreamsMemberMetadata, StreamsRecord,
    TargetEpoch, UserEndpoint,
};

/// The key types of streams groups.
pub const KINDS: RangeInclusive<i16> = MetadataKey::KIND..=TopologyKey::KIND;

/// Encodes a record's key and value.
pub fn encode(group: &GroupId, record: &StreamsRecord) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let group_id = group.to_string();
    match record {
        StreamsRecord::Metadata(value) => {
            encode_entry(&MetadataKey { group_id }, value.as_ref().map(epoch_to_wire))
        }
        StreamsRecord::Topology(value) => {
            encode_entry(&TopologyKey { group_id }, value.as_deref().map(topology_to_wire))
        }
        StreamsRecord::TargetMetadata(value) => {
            let value = value.map(|value| TargetMetadataValue {
                assignment_epoch: value.epoch.0,
                assignment_timestamp: value.timestamp_ms,
            });
            encode_entry(&TargetMetadataKey { group_id }, value)
        }
        StreamsRecord::Member(member, value) => {
            let member_id = member.to_string();
            encode_entry(
                &MemberKey { group_id, member_id },
                value.as_deref().map(member_to_wire),
            )
        }
        StreamsRecord::Target(member, value) => {
            let member_id = member.to_string();
            encode_entry(
                &TargetKey { group_id, member_id },
                value.as_deref().map(target_to_wire),
            )
        }
        StreamsRecord::Current(member, value) => {
            let member_id = member.to_string();
            encode_entry(
                &CurrentKey { group_id, member_id },
                value.as_ref().map(current_to_wire),
            )
        }
    }
}

/// Decodes a key and value. Returns `None` if the key is not of a streams group.
pub fn decode(key: &Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordDecodeError> {
    let (group, record) = match internal_topics::kind_of(key) {
        Some(MetadataKey::KIND) => {
            let (key, value) = decode_entry::<MetadataKey>(key, value)?;
            (key.group_id, StreamsRecord::Metadata(value.map(epoch_from_wire)))
        }
        Some(TopologyKey::KIND) => {
            let (key, value) = decode_entry::<TopologyKey>(key, value)?;
            (
                key.group_id,
                StreamsRecord::Topology(value.map(topology_from_wire).map(Arc::new)),
            )
        }
        Some(TargetMetadataKey::KIND) => {
            let (key, value) = decode_entry::<TargetMetadataKey>(key, value)?;
            let value = value.map(|value| TargetEpoch {
                epoch: Generation(value.assignment_epoch),
                timestamp_ms: value.assignment_timestamp,
            });
            (key.group_id, StreamsRecord::TargetMetadata(value))
        }
        Some(MemberKey::KIND) => {
            let (key, value) = decode_entry::<MemberKey>(key, value)?;
            (
                key.group_id,
                StreamsRecord::Member(key.member_id.into(), value.map(member_from_wire).map(Box::new)),
            )
        }
        Some(TargetKey::KIND) => {
            let (key, value) = decode_entry::<TargetKey>(key, value)?;
            let value = value.as_ref().map(target_from_wire).map(Arc::new);
            (key.group_id, StreamsRecord::Target(key.member_id.into(), value))
        }
        Some(CurrentKey::KIND) => {
            let (key, value) = decode_entry::<CurrentKey>(key, value)?;
            let value = value.as_ref().map(current_from_wire).transpose()?;
            (key.group_id, StreamsRecord::Current(key.member_id.into(), value))
        }
        _ => return Ok(None),
    };
    Ok(Some(Record::Streams {
        group: group.into(),
        record,
    }))
}

fn epoch_to_wire(epoch: &StreamsGroupEpoch) -> MetadataValue {
    let configs = epoch.assignment_configs.clone().into_iter();
    MetadataValue {
        epoch: epoch.epoch.0,
        metadata_hash: epoch.metadata_hash,
        validated_topology_epoch: epoch.validated_topology_epoch.unwrap_or(-1),
        last_assignment_configs: Some(
            configs
                .map(|(key, value)| LastAssignmentConfig { key, value })
                .collect(),
        ),
        ..Default::default()
    }
}

fn epoch_from_wire(value: MetadataValue) -> StreamsGroupEpoch {
    let configs = value.last_assignment_configs.into_iter().flatten();
    StreamsGroupEpoch {
        epoch: Generation(value.epoch),
        metadata_hash: value.metadata_hash,
        validated_topology_epoch: Some(value.validated_topology_epoch).filter(|epoch| *epoch != -1),
        assignment_configs: configs.map(|config| (config.key, config.value)).collect(),
    }
}

fn member_to_wire(member: &StreamsMemberMetadata) -> MemberValue {
    let member = member.clone();
    MemberValue {
        instance_id: member.instance.map(|instance| instance.to_string()),
        rack_id: member.rack,
        client_id: member.client.id,
        client_host: member.client.host,
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        topology_epoch: member.topology_epoch,
        process_id: member.process,
        user_endpoint: member
            .endpoint
            .map(|UserEndpoint { host, port }| Endpoint { host, port }),
        client_tags: member
            .tags
            .into_iter()
            .map(|(key, value)| KeyValue { key, value })
            .collect(),
    }
}

fn member_from_wire(value: MemberValue) -> StreamsMemberMetadata {
    StreamsMemberMetadata {
        instance: value.instance_id.map(Into::into),
        rack: value.rack_id,
        client: ClientInfo {
            id: value.client_id,
            host: value.client_host,
        },
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        topology_epoch: value.topology_epoch,
        process: value.process_id,
        endpoint: value
            .user_endpoint
            .map(|Endpoint { host, port }| UserEndpoint { host, port }),
        tags: value
            .client_tags
            .into_iter()
            .map(|tag| (tag.key, tag.value))
            .collect(),
    }
}
