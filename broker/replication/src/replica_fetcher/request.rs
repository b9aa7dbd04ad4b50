//! Builds a follower's requests and parses their responses.
//!
//! This module must not send.

use std::collections::BTreeMap;

use broker_core::fetch_session::SessionId;
use broker_core::replica_fetcher::{FetchPlan, PartitionError};
use broker_state::Node;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId, TopicId};
use local_log::TopicPartition;
use wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic, ReplicaState,
};
use wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use wire::{ApiVersion, ErrorCode};

/// Fetch with topic ids, replica state and the follower's directory (F-28).
pub const FETCH_VERSION: ApiVersion = ApiVersion(18);
/// ListOffsets with leader epochs (F-28).
pub const LIST_OFFSETS_VERSION: ApiVersion = ApiVersion(9);

/// Builds the Fetch request that a fetcher has planned.
pub fn fetch(node: &Node, plan: &FetchPlan) -> FetchRequest {
    let settings = &node.settings.replica_fetch;
    let signed = |number: u32| i32::try_from(number).unwrap_or(i32::MAX);
    let mut topics: Vec<FetchTopic> = Vec::new();
    let mut indexes: BTreeMap<TopicId, usize> = BTreeMap::new();
    for (partition, fetch) in &plan.fetches {
        let index = *indexes.entry(partition.topic).or_insert_with(|| {
            topics.push(FetchTopic {
                topic_id: partition.topic.0,
                ..Default::default()
            });
            topics.len() - 1
        });
        topics[index].partitions.push(FetchPartition {
            partition: partition.index.0,
            current_leader_epoch: fetch.leader_epoch.0,
            fetch_offset: fetch.offset.0,
            last_fetched_epoch: fetch.last_fetched_epoch.map_or(-1, |epoch| epoch.0),
            log_start_offset: fetch.log_start.0.0,
            partition_max_bytes: signed(settings.partition_bytes_max),
            ..Default::default()
        });
    }
    FetchRequest {
        replica_state: ReplicaState {
            replica_id: node.id.0,
            replica_epoch: node.epoch().map_or(-1, |epoch| epoch.0),
        },
        max_wait_ms: i32::try_from(settings.wait_max.as_millis()).unwrap_or(i32::MAX),
        min_bytes: signed(settings.bytes_min),
        max_bytes: signed(
            settings
                .response_bytes_max
                .min(node.memory_pool.fetched_bytes_max),
        ),
        // A full request with epoch 0 begins a session (F-18).
        session_id: plan.session.map_or(0, |(session, _)| session.0),
        session_epoch: plan.session.map_or(0, |(_, epoch)| epoch.0),
        topics,
        forgotten_topics_data: forgotten_topics(&plan.forgotten),
        ..Default::default()
    }
}

fn forgotten_topics(partitions: &[PartitionId]) -> Vec<ForgottenTopic> {
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics.entry(partition.topic).or_default().push(partition.index.0);
    }
    let topic = |(id, partitions): (TopicId, _)| ForgottenTopic {
        topic_id: id.0,
        partitions,
        ..Default::default()
    };
    topics.into_iter().map(topic).collect()
}

/// Returns the session ID of a response, if it has one.
pub fn session_id(response: &FetchResponse) -> Option<SessionId> {
    (response.session_id != 0).then_some(SessionId(response.session_id))
}

/// Builds a ListOffsets request for the start or end of the leader's log.
pub fn list_offsets(
    broker_id: BrokerId,
    name: &TopicPartition,
    leader_epoch: LeaderEpoch,
    timestamp: i64,
) -> ListOffsetsRequest {
    let partition = ListOffsetsPartition {
        partition_index: name.partition,
        current_leader_epoch: leader_epoch.0,
        timestamp,
    };
    ListOffsetsRequest {
        replica_id: broker_id.0,
        topics: vec![ListOffsetsTopic {
            name: name.topic.clone(),
            partitions: vec![partition],
        }],
        ..Default::default()
    }
}

/// Extracts the single offset from a ListOffsets response.
pub fn parse_offset(response: &ListOffsetsResponse) -> Result<Offset, PartitionError> {
    let partition = response.topics.first().and_then(|topic| topic.partitions.first());
    match partition {
        Some(partition) if partition.error_code == ErrorCode::NONE && partition.offset >= 0 => {
            Ok(Offset(partition.offset))
        }
        Some(partition) if partition.error_code == ErrorCode::FENCED_LEADER_EPOCH => {
            Err(PartitionError::FencedLeaderEpoch)
        }
        _ => Err(PartitionError::Retriable),
    }
}
