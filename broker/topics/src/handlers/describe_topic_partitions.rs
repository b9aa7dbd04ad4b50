//! DescribeTopicPartitions: partitions page by page, eligible leader replicas included (D-6, R3.39).
//!
//! This module must not create a topic.

use std::collections::BTreeSet;

use broker_requests::context::RequestContext;
use broker_requests::partitions::{self, LeaderStatus, SupportsListenerNotFound};
use metadata::image::{Partition, Topic};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse, authorized_operations, topic_names};
use wire::ErrorCode;
use wire::messages::describe_topic_partitions::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};

use super::local::Local;

/// Handles the request.
pub fn handle(
    ctx: &RequestContext,
    request: &DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    let names = requested_names(ctx, request);
    let Ok(start) = validate_cursor(request, &names) else {
        return error_response(request, ErrorCode::INVALID_REQUEST);
    };
    let configured = i32::try_from(ctx.node.settings.limits.described_partitions_max).unwrap_or(i32::MAX);
    let mut remaining = usize::try_from(request.response_partition_limit.min(configured).max(1)).unwrap_or(1);
    let mut response = DescribeTopicPartitionsResponse::default();
    let mut unauthorized = Vec::new();
    for name in names
        .iter()
        .filter(|name| start.is_none_or(|cursor| cursor.topic_name <= **name))
    {
        // A request for all topics omits unauthorized ones. A named topic gets an error, whether or not it exists.
        if request.topics.is_empty() {
            if !ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, name) {
                continue;
            }
        } else if !ctx.authorize(Operation::Describe, ResourceType::Topic, name) {
            unauthorized.push(topic_error(name.clone(), ErrorCode::TOPIC_AUTHORIZATION_FAILED));
            continue;
        }
        let first = start
            .filter(|cursor| cursor.topic_name == *name)
            .map_or(0, |cursor| cursor.partition_index);
        if remaining == 0 {
            response.next_cursor = Some(Cursor {
                topic_name: name.clone(),
                partition_index: first,
            });
            break;
        }
        let Some(topic) = ctx.image.topic_by_name(name) else {
            response.topics.push(unknown_topic(ctx, name));
            continue;
        };
        let partitions: Vec<_> = topic
            .partitions
            .iter()
            .skip_while(|(index, _)| index.0 < first)
            .take(remaining)
            .map(|(index, partition)| describe_partition(ctx, index.0, partition))
            .collect();
        remaining -= partitions.len();
        let next = first.saturating_add(i32::try_from(partitions.len()).unwrap_or(i32::MAX));
        response.topics.push(topic_response(ctx, topic, partitions));
        if usize::try_from(next).is_ok_and(|next| next < topic.partitions.len()) {
            response.next_cursor = Some(Cursor {
                topic_name: name.clone(),
                partition_index: next,
            });
            break;
        }
    }
    response.topics.extend(unauthorized);
    response
}

/// Returns the requested names in order, or all topics if none are requested.
fn requested_names(ctx: &RequestContext, request: &DescribeTopicPartitionsRequest) -> BTreeSet<String> {
    if request.topics.is_empty() {
        return ctx.image.topic_names.keys().cloned().collect();
    }
    request.topics.iter().map(|topic| topic.name.clone()).collect()
}

struct InvalidCursor;

fn validate_cursor<'a>(
    request: &'a DescribeTopicPartitionsRequest,
    names: &BTreeSet<String>,
) -> Result<Option<&'a Cursor>, InvalidCursor> {
    let Some(cursor) = &request.cursor else {
        return Ok(None);
    };
    let listed = request.topics.is_empty() || names.contains(&cursor.topic_name);
    if cursor.partition_index < 0 || !listed {
        Err(InvalidCursor)
    } else {
        Ok(Some(cursor))
    }
}

fn unknown_topic(ctx: &RequestContext, name: &str) -> DescribeTopicPartitionsResponseTopic {
    let code = if topic_names::is_valid(name) {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    } else {
        ErrorCode::INVALID_TOPIC_EXCEPTION
    };
    DescribeTopicPartitionsResponseTopic {
        error_code: code,
        name: Some(name.to_owned()),
        is_internal: topic_names::is_internal(name),
        topic_authorized_operations: authorized_operations::for_resource(ctx, ResourceType::Topic, name),
        ..Default::default()
    }
}

fn topic_response(
    ctx: &RequestContext,
    topic: &Topic,
    partitions: Vec<DescribeTopicPartitionsResponsePartition>,
) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::NONE,
        name: Some(topic.name.clone()),
        topic_id: topic.id.0,
        is_internal: topic_names::is_internal(&topic.name),
        partitions,
        topic_authorized_operations: authorized_operations::for_resource(
            ctx,
            ResourceType::Topic,
            &topic.name,
        ),
    }
}

fn describe_partition(
    ctx: &RequestContext,
    index: i32,
    partition: &Partition,
) -> DescribeTopicPartitionsResponsePartition {
    let leader_status = partitions::leader_status(&ctx.image, &ctx.listener, partition);
    // A partition without a leader is no error here, unlike in Metadata.
    let error_code = match leader_status {
        LeaderStatus::NoLeader => ErrorCode::NONE,
        other => partitions::code_for_leader_status(other, SupportsListenerNotFound::Yes),
    };
    // Kafka stores the ELR as a set, which its tools print in ID order.
    let mut elr = partitions::broker_ids(&partition.elr);
    elr.sort_unstable();
    DescribeTopicPartitionsResponsePartition {
        error_code,
        partition_index: index,
        leader_id: match leader_status {
            LeaderStatus::Available(leader) => leader.0,
            LeaderStatus::NoLeader | LeaderStatus::Unreachable(_) => -1,
        },
        leader_epoch: partition.leader_epoch.0,
        replica_nodes: partitions::broker_ids(&partition.replicas),
        isr_nodes: partitions::broker_ids(&partition.isr),
        eligible_leader_replicas: Some(elr),
        last_known_elr: Some(
            partition
                .last_known_leader
                .iter()
                .map(|leader| leader.0)
                .collect(),
        ),
        offline_replicas: partitions::offline_replicas(&ctx.image, &ctx.listener, partition),
    }
}

fn topic_error(name: String, error_code: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        error_code,
        name: Some(name),
        ..Default::default()
    }
}

/// Lists only the requested topics, because the client may not be authorized to see others.
fn error_response(
    request: &DescribeTopicPartitionsRequest,
    code: ErrorCode,
) -> DescribeTopicPartitionsResponse {
    let topics = request
        .topics
        .iter()
        .map(|topic| topic_error(topic.name.clone(), code));
    DescribeTopicPartitionsResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeTopicPartitionsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeTopicPartitionsResponse> {
        Some(error_response(self, code))
    }
}
