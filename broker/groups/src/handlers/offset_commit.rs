//! OffsetCommit: rejects unknown partitions here (G-42) and passes the rest to the coordinator (G-43 to G-48).
//!
//! This module must not call the coordinator if no partition remains.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_requests::context::RequestContext;
use broker_requests::partitions;
use coordinator_core::{CoordinatorRequest, ItemResults};
use groups_core::error_codes::code_for_group;
use groups_core::{CommittedOffset, Generation, OffsetCommit};
use ids::Uuid;
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};

use super::group;
use super::local::Local;
use crate::handlers::member_events;

/// First version that names topics by id.
const TOPIC_IDS_MIN_VERSION: i16 = 10;
/// First version with member epochs and GROUP_ID_NOT_FOUND.
const MEMBER_EPOCH_MIN_VERSION: i16 = 9;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: OffsetCommitRequest) -> OffsetCommitResponse {
    let supports_member_epoch = ctx.version.0 >= MEMBER_EPOCH_MIN_VERSION;
    let commit = |offsets: Vec<CommittedOffset>| {
        commit_offsets(
            &ctx,
            &request.group_id,
            request.group_instance_id.as_deref(),
            offsets.len(),
            to_commit(&request, supports_member_epoch, offsets),
        )
    };
    handle_with(&ctx, &request, ctx.version.0 >= TOPIC_IDS_MIN_VERSION, commit).await
}

/// Validates the offsets and passes the valid ones to `commit`, which returns a code for each.
pub(super) async fn handle_with<F: Future<Output = Vec<ErrorCode>>>(
    ctx: &RequestContext,
    request: &OffsetCommitRequest,
    has_ids: bool,
    commit: impl FnOnce(Vec<CommittedOffset>) -> F,
) -> OffsetCommitResponse {
    if !group::authorize(ctx, Operation::Read, &request.group_id) {
        return error_response(request, ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let mut builder = ResponseBuilder::default();
    let mut offsets = Vec::new();
    // The topic position and partition index for each offset's result.
    let mut indexes: Vec<(usize, i32)> = Vec::new();
    for (position, topic) in request.topics.iter().enumerate() {
        let is_authorized = authorize_read(ctx, topic, has_ids);
        for partition in &topic.partitions {
            let checked = if is_authorized {
                resolve(ctx, topic, partition, has_ids)
            } else {
                Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
            };
            match checked {
                Ok(offset) => {
                    offsets.push(offset);
                    indexes.push((position, partition.partition_index));
                }
                Err(code) => builder.push(topic, partition.partition_index, code),
            }
        }
    }
    if !offsets.is_empty() {
        let codes = commit(offsets).await;
        for ((position, index), code) in indexes.into_iter().zip(codes) {
            builder.push(&request.topics[position], index, code);
        }
    }
    OffsetCommitResponse {
        topics: builder.topics,
        ..Default::default()
    }
}

/// Builds the response topics. Rejected partitions come first within a topic, and topics that have any come first
/// overall (G-42).
#[derive(Default)]
struct ResponseBuilder<'a> {
    topics: Vec<OffsetCommitResponseTopic>,
    /// An index, because a linear search over hundreds of thousands of topics would take minutes.
    topic_indexes: BTreeMap<(&'a str, Uuid), usize>,
}

impl<'a> ResponseBuilder<'a> {
    fn push(&mut self, topic: &'a OffsetCommitRequestTopic, partition_index: i32, error_code: ErrorCode) {
        let index = *self
            .topic_indexes
            .entry((&topic.name, topic.topic_id))
            .or_insert_with(|| {
                self.topics.push(OffsetCommitResponseTopic {
                    name: topic.name.clone(),
                    topic_id: topic.topic_id,
                    partitions: Vec::new(),
                });
                self.topics.len() - 1
            });
        self.topics[index].partitions.push(OffsetCommitResponsePartition {
            partition_index,
            error_code,
        });
    }
}

/// Returns true if the client may read the topic. An unknown topic ID has no name to authorize, so it passes.
fn authorize_read(ctx: &RequestContext, topic: &OffsetCommitRequestTopic, has_ids: bool) -> bool {
    let name = match group::resolve_topic(ctx, &topic.name, topic.topic_id, has_ids) {
        Some(found) => &found.name,
        None if has_ids => return true,
        None => &topic.name,
    };
    ctx.authorize(Operation::Read, ResourceType::Topic, name)
}

fn resolve(
    ctx: &RequestContext,
    topic: &OffsetCommitRequestTopic,
    partition: &OffsetCommitRequestPartition,
    has_ids: bool,
) -> Result<CommittedOffset, ErrorCode> {
    let unknown = if has_ids {
        ErrorCode::UNKNOWN_TOPIC_ID
    } else {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    };
    let found = group::resolve_topic(ctx, &topic.name, topic.topic_id, has_ids).ok_or(unknown)?;
    partitions::by_index(found, partition.partition_index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    Ok(CommittedOffset {
        topic: found.name.as_str().into(),
        topic_id: Some(found.id),
        partition: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0),
        metadata: partition.committed_metadata.clone().unwrap_or_default(),
        is_mirrored: false,
    })
}

/// Converts the request for the coordinator.
pub(super) fn to_commit(
    request: &OffsetCommitRequest,
    supports_member_epoch: bool,
    offsets: Vec<CommittedOffset>,
) -> OffsetCommit {
    OffsetCommit {
        group: request.group_id.as_str().into(),
        member: request.member_id.as_str().into(),
        instance: request.group_instance_id.as_deref().map(Into::into),
        generation: Generation(request.generation_id_or_member_epoch),
        supports_member_epoch,
        retention: u64::try_from(request.retention_time_ms)
            .ok()
            .map(Duration::from_millis),
        offsets,
    }
}

/// Calls the coordinator and returns one code for each of `count` offsets.
pub(super) async fn commit_offsets(
    ctx: &RequestContext,
    group: &str,
    instance: Option<&str>,
    count: usize,
    request: impl CoordinatorRequest<Reply = ItemResults>,
) -> Vec<ErrorCode> {
    let all = |code: ErrorCode| vec![code; count];
    match group::call_coordinator(ctx, group, request).await {
        Ok(Ok(results)) => results.into_iter().map(group::result_code).collect(),
        Ok(Err(reason)) => {
            member_events::record_rejection(ctx, group, instance.map(Into::into), reason, "");
            all(code_for_group(reason))
        }
        Err(code) => all(code),
    }
}

/// Builds a response with this code for every partition.
pub(super) fn error_response(request: &OffsetCommitRequest, code: ErrorCode) -> OffsetCommitResponse {
    let mut builder = ResponseBuilder::default();
    for topic in &request.topics {
        for partition in &topic.partitions {
            builder.push(topic, partition.partition_index, code);
        }
    }
    OffsetCommitResponse {
        topics: builder.topics,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for OffsetCommitRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<OffsetCommitResponse> {
        Some(error_response(self, code))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_groups_partitions_by_topic_for_many_topics() {
        let topic = |n: usize| OffsetCommitRequestTopic {
            name: format!("t{n}"),
            ..Default::default()
        };
        // A linear search would take minutes.
        let topics: Vec<_> = (0..100_000).chain(0..100_000).map(topic).collect();

        let mut builder = ResponseBuilder::default();
        for (index, topic) in topics.iter().enumerate() {
            builder.push(topic, i32::from(index >= 100_000), ErrorCode::NONE);
        }

        assert_eq!(builder.topics.len(), 100_000);
        assert!(builder.topics.iter().all(|topic| topic.partitions.len() == 2));
    }
}
