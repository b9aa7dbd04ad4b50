//! Heartbeat of a group member (G-22).
//!
//! This module must not decide which members are alive.

use broker_requests::context::RequestContext;
use groups_core::{Generation, GroupHeartbeat};
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use super::group;
use super::local::Local;
use crate::handlers::member_events;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: HeartbeatRequest) -> HeartbeatResponse {
    if !group::authorize(&ctx, Operation::Read, &request.group_id) {
        return error_response(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let group = request.group_id.clone();
    let heartbeat = GroupHeartbeat {
        group: request.group_id.into(),
        member: request.member_id.into(),
        instance: request.group_instance_id.map(Into::into),
        generation: Generation(request.generation_id),
    };
    let instance = heartbeat.instance.clone();
    let reply = group::call_coordinator(&ctx, &group, heartbeat).await;
    if let Ok(Err(reason)) = reply {
        member_events::record_rejection(&ctx, &group, instance, reason, "");
    }
    error_response(reply.map_or_else(|code| code, group::result_code))
}

fn error_response(error_code: ErrorCode) -> HeartbeatResponse {
    HeartbeatResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for HeartbeatRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<HeartbeatResponse> {
        Some(error_response(code))
    }
}
