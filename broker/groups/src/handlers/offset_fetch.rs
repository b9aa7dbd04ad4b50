//! OffsetFetch (G-50 to G-52): one group up to version 7, several from 8, and topic IDs from 10.
//!
//! This module must not return "no offset" while the coordinator is loading.

use broker_requests::context::RequestContext;
use groups_core::error_codes::code_for_group;
use groups_core::{FetchedTopic, Generation, OffsetFetch, OffsetFetchTopic, OffsetStability, OffsetValue};
use ids::Uuid;
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};

use super::group;
use super::local::Local;

/// First version with several groups.
const BATCHED_MIN_VERSION: i16 = 8;
/// First version that names topics by id.
const TOPIC_IDS_MIN_VERSION: i16 = 10;
/// The only version without a top-level error code.
const NO_TOP_LEVEL_ERROR_VERSION: i16 = 1;
/// The version of aiokafka, which ignores the top-level error code, and takes a missing partition for one without an offset.
const AIOKAFKA_VERSION: i16 = 3;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: OffsetFetchRequest) -> OffsetFetchResponse {
    let stability = if request.require_stable {
        OffsetStability::RequireStable
    } else {
        OffsetStability::Any
    };
    if ctx.version.0 >= BATCHED_MIN_VERSION {
        let mut responses = Vec::with_capacity(request.groups.len());
        for group in &request.groups {
            responses.push(handle_one(&ctx, group, stability).await);
        }
        return OffsetFetchResponse {
            groups: responses,
            ..Default::default()
        };
    }
    let requested = to_group_request(&request);
    let responses = handle_one(&ctx, &requested, stability).await;
    to_legacy_response(&ctx, &requested, responses)
}

/// Converts a single-group request to the batched form.
fn to_group_request(request: &OffsetFetchRequest) -> OffsetFetchRequestGroup {
    let topics = request.topics.as_ref().map(|topics| {
        let topic =
            |topic: &wire::messages::offset_fetch::OffsetFetchRequestTopic| OffsetFetchRequestTopics {
                name: topic.name.clone(),
                partition_indexes: topic.partition_indexes.clone(),
                ..Default::default()
            };
        topics.iter().map(topic).collect()
    });
    OffsetFetchRequestGroup {
        group_id: request.group_id.clone(),
        topics,
        ..Default::default()
    }
}

async fn handle_one(
    ctx: &RequestContext,
    group: &OffsetFetchRequestGroup,
    stability: OffsetStability,
) -> OffsetFetchResponseGroup {
    if !group::authorize(ctx, Operation::Describe, &group.group_id) {
        return error_response(group, ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let requested = group.topics.as_deref();
    // The local error of each topic, and the topics for the coordinator.
    let mut local_errors = Vec::new();
    let mut desired = Vec::new();
    for topic in requested.unwrap_or_default() {
        match resolve(ctx, topic) {
            Ok(topic) => {
                desired.push(topic);
                local_errors.push(None);
            }
            Err(code) => local_errors.push(Some(code)),
        }
    }
    let fetch = OffsetFetch {
        group: group.group_id.as_str().into(),
        topics: requested.map(|_| desired),
        stability,
        member: (group.member_id.is_some() || group.member_epoch >= 0).then(|| {
            let id = group.member_id.as_deref().unwrap_or_default();
            (id.into(), Generation(group.member_epoch))
        }),
    };
    let topics = match group::call_coordinator(ctx, &group.group_id, fetch).await {
        Ok(Ok(topics)) => topics,
        Ok(Err(reason)) => return error_response(group, code_for_group(reason)),
        Err(code) => return error_response(group, code),
    };
    let mut found = topics.into_iter();
    let topics = match requested {
        None => found
            .filter(|topic| ctx.authorize_for_listing(ResourceType::Topic, topic.name.as_str()))
            .filter_map(|topic| filter_live_topic(ctx, topic))
            .collect(),
        Some(requested) => requested
            .iter()
            .zip(local_errors)
            .filter_map(|(requested, rejected)| match rejected {
                Some(code) => Some(error_result(requested, code)),
                None => Some(to_response(
                    requested.name.clone(),
                    requested.topic_id,
                    found.next()?,
                )),
            })
            .collect(),
    };
    OffsetFetchResponseGroup {
        group_id: group.group_id.clone(),
        topics,
        ..Default::default()
    }
}

/// Resolves a topic to the name that the coordinator uses. Rejects unknown topic IDs and topics that the client may not
/// describe.
fn resolve(ctx: &RequestContext, topic: &OffsetFetchRequestTopics) -> Result<OffsetFetchTopic, ErrorCode> {
    let has_ids = ctx.version.0 >= TOPIC_IDS_MIN_VERSION;
    let found = group::resolve_topic(ctx, &topic.name, topic.topic_id, has_ids);
    let name = match found {
        Some(found) => found.name.as_str(),
        None if has_ids => return Err(ErrorCode::UNKNOWN_TOPIC_ID),
        None => topic.name.as_str(),
    };
    if !ctx.authorize(Operation::Describe, ResourceType::Topic, name) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    Ok(OffsetFetchTopic {
        name: name.into(),
        id: found.map(|found| found.id),
        partitions: topic.partition_indexes.clone(),
    })
}

/// Converts one topic of a fetch-all result. Returns `None` if its offsets belong to a deleted topic.
fn filter_live_topic(ctx: &RequestContext, mut topic: FetchedTopic) -> Option<OffsetFetchResponseTopics> {
    let current = ctx.image.topic_by_name(topic.name.as_str());
    topic.partitions.retain(|(_, value)| {
        let committed_for = value.as_ref().and_then(|value| value.topic);
        committed_for.is_none_or(|id| current.is_some_and(|current| current.id == id))
    });
    if topic.partitions.is_empty() {
        return None;
    }
    let name = topic.name.as_str().to_owned();
    let id = current.map(|current| current.id.0);
    if ctx.version.0 >= TOPIC_IDS_MIN_VERSION && id.is_none() {
        return None;
    }
    Some(to_response(name, id.unwrap_or(Uuid::ZERO), topic))
}

fn to_response(name: String, topic_id: Uuid, topic: FetchedTopic) -> OffsetFetchResponseTopics {
    let partition = |(index, value): (i32, Option<OffsetValue>)| {
        let (offset, epoch, metadata) = value.map_or((-1, None, String::new()), |value| {
            (value.offset, value.leader_epoch, value.metadata)
        });
        OffsetFetchResponsePartitions {
            partition_index: index,
            committed_offset: offset,
            committed_leader_epoch: epoch.unwrap_or(-1),
            metadata: Some(metadata),
            error_code: if topic.unstable.contains(&index) {
                ErrorCode::UNSTABLE_OFFSET_COMMIT
            } else {
                ErrorCode::NONE
            },
        }
    };
    OffsetFetchResponseTopics {
        name,
        topic_id,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    }
}

fn error_result(requested: &OffsetFetchRequestTopics, error_code: ErrorCode) -> OffsetFetchResponseTopics {
    let partition = |index: &i32| OffsetFetchResponsePartitions {
        partition_index: *index,
        committed_offset: -1,
        metadata: Some(String::new()),
        error_code,
        ..Default::default()
    };
    OffsetFetchResponseTopics {
        name: requested.name.clone(),
        topic_id: requested.topic_id,
        partitions: requested.partition_indexes.iter().map(partition).collect(),
    }
}

fn error_response(group: &OffsetFetchRequestGroup, error_code: ErrorCode) -> OffsetFetchResponseGroup {
    OffsetFetchResponseGroup {
        group_id: group.group_id.clone(),
        error_code,
        ..Default::default()
    }
}

/// Converts to the form of versions up to 7, where the group's code is the top-level code. In versions 1 and 3 it is set on
/// each partition. Later versions leave those out, because librdkafka would give up on a partition with an error.
fn to_legacy_response(
    ctx: &RequestContext,
    requested: &OffsetFetchRequestGroup,
    mut group_response: OffsetFetchResponseGroup,
) -> OffsetFetchResponse {
    let code = group_response.error_code;
    if code.is_error() && matches!(ctx.version.0, NO_TOP_LEVEL_ERROR_VERSION | AIOKAFKA_VERSION) {
        let topics = requested.topics.iter().flatten();
        let repeated = partition_error(ctx.version.0, code);
        group_response.topics = topics.map(|topic| error_result(topic, repeated)).collect();
    }
    let partition = |partition: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    };
    let topic = |topic: OffsetFetchResponseTopics| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    };
    OffsetFetchResponse {
        topics: group_response.topics.into_iter().map(topic).collect(),
        error_code: code,
        ..Default::default()
    }
}

/// Returns the code with which a partition repeats its group's error. aiokafka does not retry COORDINATOR_NOT_AVAILABLE.
fn partition_error(version: i16, code: ErrorCode) -> ErrorCode {
    if version == AIOKAFKA_VERSION && code == ErrorCode::COORDINATOR_NOT_AVAILABLE {
        return ErrorCode::NOT_COORDINATOR;
    }
    code
}

impl ErrorResponse<RequestContext, Local> for OffsetFetchRequest {
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<OffsetFetchResponse> {
        if ctx.version.0 >= BATCHED_MIN_VERSION {
            return Some(OffsetFetchResponse {
                groups: self
                    .groups
                    .iter()
                    .map(|group| error_response(group, code))
                    .collect(),
                ..Default::default()
            });
        }
        let requested = to_group_request(self);
        let group_response = error_response(&requested, code);
        Some(to_legacy_response(ctx, &requested, group_response))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_aiokafka_is_told_that_an_unavailable_coordinator_has_moved() {
        let unavailable = ErrorCode::COORDINATOR_NOT_AVAILABLE;
        assert_eq!(partition_error(3, unavailable), ErrorCode::NOT_COORDINATOR);
        assert_eq!(partition_error(1, unavailable), unavailable);
    }
}
