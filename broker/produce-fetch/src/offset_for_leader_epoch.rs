//! OffsetForLeaderEpoch: the end offset of a leader epoch in this log (L-51, L-53).
//!
//! This module must not respond for a log that this broker does not lead.

use broker_core::fetch::{self, LeaderHint};
use broker_core::replica::ServingState;
use broker_partitions::error_codes;
use broker_requests::context::RequestContext;
use broker_requests::partitions;
use ids::{LeaderEpoch, PartitionId, PartitionIndex};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopic, OffsetForLeaderTopicResult,
};

use super::fetch_read::epoch_end;
use super::local::Local;

/// Handles the request. A partition listed twice gets two results.
pub fn handle(ctx: &RequestContext, request: &OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse {
    let is_cluster_authorized =
        ctx.sender.is_broker() || ctx.authorize_cluster_quietly(Operation::ClusterAction);
    let topics = request
        .topics
        .iter()
        .map(|topic| {
            if !is_cluster_authorized
                && !ctx.authorize(Operation::Describe, ResourceType::Topic, &topic.topic)
            {
                return topic_error(topic, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
            }
            let to_result = |partition: &OffsetForLeaderPartition| {
                let found = find(ctx, &topic.topic, partition);
                found.unwrap_or_else(|code| error_result(partition.partition, code))
            };
            OffsetForLeaderTopicResult {
                topic: topic.topic.clone(),
                partitions: topic.partitions.iter().map(to_result).collect(),
            }
        })
        .collect();
    OffsetForLeaderEpochResponse {
        topics,
        ..Default::default()
    }
}

fn find(
    ctx: &RequestContext,
    topic: &str,
    partition: &OffsetForLeaderPartition,
) -> Result<EpochEndOffset, ErrorCode> {
    let topic = ctx
        .image
        .topic_by_name(topic)
        .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let state =
        partitions::by_index(topic, partition.partition).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let id = PartitionId {
        topic: topic.id,
        index: PartitionIndex(partition.partition),
    };
    let handle = ctx
        .node
        .partitions
        .find(id, state, ctx.node.id)
        .map_err(error_codes::code_for_unavailable)?;
    let snapshot = handle.snapshot.load();
    if snapshot.view.serving == ServingState::Offline {
        return Err(ErrorCode::KAFKA_STORAGE_ERROR);
    }
    let hint = LeaderHint {
        leader: snapshot.view.leader,
        epoch: snapshot.view.leader_epoch,
    };
    let claimed =
        (partition.current_leader_epoch != -1).then_some(LeaderEpoch(partition.current_leader_epoch));
    fetch::check_leader_epoch(claimed, hint).map_err(|refusal| error_codes::code_for_fetch(&refusal))?;
    if !matches!(snapshot.view.serving, ServingState::Leader { .. }) {
        return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
    // −1 means no epoch and has no end offset; lower values are older than all epochs (L-51).
    let requested = (partition.leader_epoch != -1).then_some(LeaderEpoch(partition.leader_epoch));
    let end = requested.and_then(|epoch| epoch_end(&handle, epoch));
    Ok(EpochEndOffset {
        partition: partition.partition,
        leader_epoch: end.map_or(-1, |end| end.epoch.0),
        end_offset: end.map_or(-1, |end| end.end.0),
        ..Default::default()
    })
}

fn topic_error(topic: &OffsetForLeaderTopic, code: ErrorCode) -> OffsetForLeaderTopicResult {
    let partitions = topic.partitions.iter();
    OffsetForLeaderTopicResult {
        topic: topic.topic.clone(),
        partitions: partitions
            .map(|partition| error_result(partition.partition, code))
            .collect(),
    }
}

fn error_result(partition: i32, error_code: ErrorCode) -> EpochEndOffset {
    EpochEndOffset {
        partition,
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for OffsetForLeaderEpochRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<OffsetForLeaderEpochResponse> {
        Some(OffsetForLeaderEpochResponse {
            topics: self.topics.iter().map(|topic| topic_error(topic, code)).collect(),
            ..Default::default()
        })
    }
}
