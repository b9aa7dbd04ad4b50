//! ShareGroupHeartbeat (H-1).

use broker_data_path::request::context::RequestContext;
use coordinator_records::group_by_topic_id;
use coordinators::group::{Generation, HeartbeatResult, ShareHeartbeat};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::share_group_heartbeat::{
    Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicPartitions,
};

use super::access;
use crate::groups::api_error::ApiError;
use crate::groups::group;
use crate::local::Local;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ShareGroupHeartbeatRequest) -> ShareGroupHeartbeatResponse {
    heartbeat(&ctx, request)
        .await
        .map_or_else(error_response, success_response)
}

async fn heartbeat(
    ctx: &RequestContext,
    request: ShareGroupHeartbeatRequest,
) -> Result<HeartbeatResult, ApiError> {
    let group = request.group_id;
    access::check_group(ctx, Operation::Read, &group)?;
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
    Ok(group::call_coordinator(ctx, &group, heartbeat).await??)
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
