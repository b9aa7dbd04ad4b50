//! LeaveGroup (G-23): one member in old versions, a list from 3 on.
//!
//! This module must not know the members of a group.

use broker_requests::context::RequestContext;
use groups_core::error_codes::code_for_group;
use groups_core::{InstanceId, LeaveGroup, MemberId};
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberResponse};

use super::group;
use super::local::Local;
use crate::handlers::member_events;

/// First version with a list of members.
const BATCHED_MIN_VERSION: i16 = 3;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: LeaveGroupRequest) -> LeaveGroupResponse {
    if !group::authorize(&ctx, Operation::Read, &request.group_id) {
        return error_response(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let members: Vec<(MemberId, Option<InstanceId>)> = if ctx.version.0 < BATCHED_MIN_VERSION {
        vec![(request.member_id.as_str().into(), None)]
    } else {
        let entry = |member: &wire::messages::leave_group::MemberIdentity| {
            let instance = member.group_instance_id.as_deref().map(InstanceId::from);
            (member.member_id.as_str().into(), instance)
        };
        request.members.iter().map(entry).collect()
    };
    // A consumer leaves alone, and an administrator gives the same reason for all members.
    let reason = request.members.first().and_then(|member| member.reason.clone());
    let first = members.first().map(|(member, _)| member.clone());
    let leave = LeaveGroup {
        reason: reason.clone().unwrap_or_default(),
        group: request.group_id.as_str().into(),
        members,
    };
    let results = match group::call_coordinator(&ctx, &request.group_id, leave).await {
        Ok(Ok(results)) => results,
        Ok(Err(reason)) => return error_response(code_for_group(reason)),
        Err(code) => return error_response(code),
    };
    if let (None, Some(member), [Ok(())]) = (reason, first, results.as_slice()) {
        member_events::watch_leave(&ctx, &request.group_id, member);
    }
    if ctx.version.0 < BATCHED_MIN_VERSION {
        return error_response(
            results
                .into_iter()
                .next()
                .map_or(ErrorCode::NONE, group::result_code),
        );
    }
    let named = request.members.into_iter().zip(results);
    LeaveGroupResponse {
        members: named
            .map(|(member, result)| MemberResponse {
                member_id: member.member_id,
                group_instance_id: member.group_instance_id,
                error_code: group::result_code(result),
            })
            .collect(),
        ..Default::default()
    }
}

fn error_response(error_code: ErrorCode) -> LeaveGroupResponse {
    LeaveGroupResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for LeaveGroupRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<LeaveGroupResponse> {
        Some(error_response(code))
    }
}
