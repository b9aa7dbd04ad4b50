//! OffsetDelete (G-53): rejects unknown partitions here and passes the rest to the coordinator.
//!
//! This module must not reveal whether a topic exists to a client that may not read it.

use std::collections::BTreeMap;

use broker_requests::context::RequestContext;
use broker_requests::partitions;
use coordinator_core::DeleteOffsets;
use groups_core::error_codes::code_for_group;
use groups_core::{Refusal, TopicName};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse, OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic as Topic,
};

use super::group;
use super::local::Local;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: OffsetDeleteRequest) -> OffsetDeleteResponse {
    match delete(&ctx, &request).await {
        Ok(topics) => OffsetDeleteResponse {
            topics,
            ..Default::default()
        },
        Err(code) => error_response(code),
    }
}

async fn delete(ctx: &RequestContext, request: &OffsetDeleteRequest) -> Result<Vec<Topic>, ErrorCode> {
    let name = request.group_id.as_str();
    if !group::authorize(ctx, Operation::Delete, name) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    if name.is_empty() {
        return Err(code_for_group(Refusal::InvalidGroupId));
    }
    let (mut valid, mut invalid): (Vec<_>, Vec<_>) = request
        .topics
        .iter()
        .map(|topic| split_partitions(ctx, topic))
        .unzip();
    valid.retain(|topic| !topic.partitions.is_empty());
    invalid.retain(|topic| !topic.partitions.is_empty());
    let topic_partitions = valid.iter().flat_map(|topic| {
        let name = TopicName::from(topic.name.as_str());
        topic
            .partitions
            .iter()
            .map(move |entry| (name.clone(), entry.partition_index))
    });
    let delete_request = DeleteOffsets(name.into(), topic_partitions.collect());
    let results = group::call_coordinator(ctx, name, delete_request).await?;
    for (entry, result) in valid
        .iter_mut()
        .flat_map(|topic| &mut topic.partitions)
        .zip(results.map_err(code_for_group)?)
    {
        entry.error_code = group::result_code(result);
    }
    // As in Kafka, a topic listed twice appears twice, unless a partition was rejected here.
    Ok(if invalid.is_empty() {
        valid
    } else {
        merge_topics(invalid.into_iter().chain(valid))
    })
}

/// Splits a topic's partitions into those for the coordinator and those that are rejected.
fn split_partitions(ctx: &RequestContext, topic: &OffsetDeleteRequestTopic) -> (Topic, Topic) {
    let is_authorized = ctx.authorize(Operation::Read, ResourceType::Topic, &topic.name);
    let found = ctx.image.topic_by_name(&topic.name);
    let all = topic
        .partitions
        .iter()
        .map(|entry| OffsetDeleteResponsePartition {
            partition_index: entry.partition_index,
            error_code: match found.and_then(|found| partitions::by_index(found, entry.partition_index)) {
                _ if !is_authorized => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                Some(_) => ErrorCode::NONE,
            },
        });
    let (invalid, valid) = all.partition(|entry| entry.error_code.is_error());
    let with = |partitions| Topic {
        name: topic.name.clone(),
        partitions,
    };
    (with(valid), with(invalid))
}

fn merge_topics(parts: impl Iterator<Item = Topic>) -> Vec<Topic> {
    let mut topics = Vec::<Topic>::new();
    let mut indexes = BTreeMap::new();
    for part in parts {
        let index = *indexes.entry(part.name.clone()).or_insert(topics.len());
        match topics.get_mut(index) {
            Some(topic) => topic.partitions.extend(part.partitions),
            None => topics.push(part),
        }
    }
    topics
}

fn error_response(error_code: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for OffsetDeleteRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<OffsetDeleteResponse> {
        Some(error_response(code))
    }
}
