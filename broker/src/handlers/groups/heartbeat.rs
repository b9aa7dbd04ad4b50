//! Heartbeat of a member (G-22).
//!
//! Must not: decide who is alive.

use broker_core::group::{Generation, GroupHeartbeat, Reply, Request};
use metadata::access::Operation;
use wire::ErrorCode;
use wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use super::group;
use crate::handlers::call::{Call, Refusable};

/// Answers the request.
pub async fn answer(call: Call, request: HeartbeatRequest) -> HeartbeatResponse {
    if !group::may(&call, Operation::Read, &request.group_id) {
        return refused(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let group = request.group_id.clone();
    let heartbeat = GroupHeartbeat {
        group: request.group_id.into(),
        member: request.member_id.into(),
        instance: request.group_instance_id.map(Into::into),
        generation: Generation(request.generation_id),
    };
    refused(
        match group::ask(&call, &group, Request::Heartbeat(heartbeat)).await {
            Ok(Reply::Heartbeat(result)) => group::code(result),
            Ok(_) => group::mismatch(),
            Err(code) => code,
        },
    )
}

fn refused(error_code: ErrorCode) -> HeartbeatResponse {
    HeartbeatResponse {
        error_code,
        ..Default::default()
    }
}

impl Refusable for HeartbeatRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<HeartbeatResponse> {
        Some(refused(code))
    }
}
