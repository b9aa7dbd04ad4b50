//! ConsumerGroupHeartbeat (G-27 to G-39).
//!
//! This module must not know the members of a group.

use broker_requests::context::RequestContext;
use coordinator_shard::encoding::{group_by_topic_id, partition_ids};
use groups_core::{ConsumerHeartbeat, Generation, HeartbeatResult};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse, full_match};
use wire::ErrorCode;
use wire::messages::consumer_group_heartbeat::{
    Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};

use super::api_error::ApiError;
use super::local::Local;
use super::rebalance_protocol::CONSUMER;
use super::{group, topic_regex};
use crate::handlers::member_events;

/// First version in which the client generates its member ID (KIP-1082).
const CLIENT_MEMBER_ID_MIN_VERSION: i16 = 1;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    let assignor = request.server_assignor.clone();
    let mut response = heartbeat(ctx, request)
        .await
        .map_or_else(error_response, success_response);
    if response.error_code == ErrorCode::UNSUPPORTED_ASSIGNOR
        && let Some(name) = assignor
    {
        response.error_message = Some(format!(
            "the assignor {name:.100} is not listed in group.consumer.assignors"
        ));
    }
    response
}

async fn heartbeat(
    ctx: RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> Result<HeartbeatResult, ApiError> {
    CONSUMER.check_member(&ctx, &request.group_id)?;
    let mut topics = request.subscribed_topic_names.iter().flatten();
    if !topics.all(|topic| ctx.authorize(Operation::Describe, ResourceType::Topic, topic)) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
    }
    let group = request.group_id.clone();
    let heartbeat = to_heartbeat(&ctx, request);
    let instance = heartbeat.instance.clone();
    let assignor = heartbeat.assignor.clone().unwrap_or_default();
    let reply = group::call_coordinator(&ctx, &group, heartbeat).await?;
    let mut result = reply.inspect_err(|reason| {
        member_events::record_rejection(&ctx, &group, instance, *reason, &format!("{assignor:.100}"));
    })?;
    if result.epoch < Generation::JOIN {
        member_events::watch_leave(&ctx, &group, result.member.clone());
    } else {
        member_events::record_heartbeat(&ctx, result.interval);
    }
    let regexes = std::mem::take(&mut result.regexes_to_resolve);
    if !regexes.is_empty() {
        task::spawn_isolated(topic_regex::resolve(ctx, group, regexes));
    }
    Ok(result)
}

fn to_heartbeat(ctx: &RequestContext, request: ConsumerGroupHeartbeatRequest) -> ConsumerHeartbeat {
    let epoch = Generation(request.member_epoch);
    let needs_id = ctx.version.0 < CLIENT_MEMBER_ID_MIN_VERSION
        && epoch == Generation::JOIN
        && request.member_id.is_empty();
    let owned = request.topic_partitions.map(|topics| {
        topics
            .iter()
            .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
            .collect()
    });
    ConsumerHeartbeat {
        group: request.group_id.into(),
        member: if needs_id {
            ctx.random_id().to_string()
        } else {
            request.member_id
        }
        .into(),
        epoch,
        instance: request.instance_id.map(Into::into),
        rack: request.rack_id,
        client: group::client_info(ctx),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|timeout| *timeout != -1),
        topic_names: request
            .subscribed_topic_names
            .map(|names| names.into_iter().map(Into::into).collect()),
        has_invalid_regex: request
            .subscribed_topic_regex
            .as_deref()
            .is_some_and(|regex| full_match::compile(regex).is_none()),
        regex: request.subscribed_topic_regex,
        assignor: request.server_assignor,
        owned,
    }
}

fn success_response(result: HeartbeatResult) -> ConsumerGroupHeartbeatResponse {
    let assignment = result.assignment.map(|partitions| {
        let topics = group_by_topic_id(&partitions).into_iter();
        Assignment {
            topic_partitions: topics
                .map(|(topic, partitions)| TopicPartitions {
                    topic_id: topic.0,
                    partitions,
                })
                .collect(),
        }
    });
    ConsumerGroupHeartbeatResponse {
        member_id: Some(result.member.as_str().to_owned()),
        member_epoch: result.epoch.0,
        heartbeat_interval_ms: group::millis(result.interval),
        assignment,
        ..Default::default()
    }
}

fn error_response(error: ApiError) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ConsumerGroupHeartbeatRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ConsumerGroupHeartbeatResponse> {
        Some(error_response(code.into()))
    }
}
