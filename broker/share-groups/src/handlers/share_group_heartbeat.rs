//! ShareGroupHeartbeat (H-1).

use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group;
use broker_groups::handlers::member_events;
use broker_requests::context::RequestContext;
use coordinator_shard::encoding::group_by_topic_id;
use groups_core::{Generation, HeartbeatResult, ShareHeartbeat};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::share_group_heartbeat::{
    Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicPartitions,
};

use super::access;
use super::local::Local;
use crate::registry::ShareRegistry;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    share: Arc<ShareRegistry>,
    request: ShareGroupHeartbeatRequest,
) -> ShareGroupHeartbeatResponse {
    heartbeat(&ctx, &share, request)
        .await
        .map_or_else(error_response, success_response)
}

async fn heartbeat(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    request: ShareGroupHeartbeatRequest,
) -> Result<HeartbeatResult, ApiError> {
    let group = request.group_id;
    access::check_group(ctx, share, Operation::Read, &group)?;
    let mut topics = request.subscribed_topic_names.iter().flatten();
    if !topics.all(|topic| ctx.authorize(Operation::Describe, ResourceType::Topic, topic)) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
    }
    let heartbeat = ShareHeartbeat {
        group: group.as_str().into(),
        member: request.member_id.into(),
        epoch: Generation(request.member_epoch),
        rack: request.rack_id,
        client: group::client_info(ctx),
        topic_names: (request.subscribed_topic_names)
            .map(|names| names.into_iter().map(Into::into).collect()),
    };
    let reply = group::call_coordinator(ctx, &group, heartbeat).await?;
    Ok(reply.inspect_err(|reason| member_events::record_rejection(ctx, &group, None, *reason, ""))?)
}

fn success_response(result: HeartbeatResult) -> ShareGroupHeartbeatResponse {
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
    ShareGroupHeartbeatResponse {
        member_id: Some(result.member.to_string()),
        member_epoch: result.epoch.0,
        heartbeat_interval_ms: group::millis(result.interval),
        assignment,
        ..Default::default()
    }
}

fn error_response(error: ApiError) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ShareGroupHeartbeatRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ShareGroupHeartbeatResponse> {
        Some(error_response(code.into()))
    }
}
