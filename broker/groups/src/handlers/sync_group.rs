//! SyncGroup (G-21). The response waits for the group leader's assignment.
//!
//! This module must not parse an assignment.

use broker_requests::context::RequestContext;
use groups_core::error_codes::code_for_group;
use groups_core::{Generation, Refusal, SyncGroup};
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use super::group;
use super::local::Local;
use crate::handlers::member_events;

/// First version that must name the protocol.
const PROTOCOL_NAME_MIN_VERSION: i16 = 5;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: SyncGroupRequest) -> SyncGroupResponse {
    let names_protocol = ctx.version.0 >= PROTOCOL_NAME_MIN_VERSION;
    if names_protocol && (request.protocol_type.is_none() || request.protocol_name.is_none()) {
        return error_response(code_for_group(Refusal::InconsistentProtocol));
    }
    if !group::authorize(&ctx, Operation::Read, &request.group_id) {
        return error_response(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let group = request.group_id.clone();
    let instance = request.group_instance_id.as_deref().map(Into::into);
    match group::call_coordinator(&ctx, &group, to_sync(request)).await {
        Ok(Ok(synced)) => SyncGroupResponse {
            protocol_type: Some(synced.protocol_type),
            protocol_name: Some(synced.protocol),
            assignment: synced.assignment,
            ..Default::default()
        },
        Ok(Err(reason)) => {
            member_events::record_rejection(&ctx, &group, instance, reason, "");
            error_response(code_for_group(reason))
        }
        Err(code) => error_response(code),
    }
}

fn to_sync(request: SyncGroupRequest) -> SyncGroup {
    SyncGroup {
        group: request.group_id.into(),
        member: request.member_id.into(),
        instance: request.group_instance_id.map(Into::into),
        generation: Generation(request.generation_id),
        protocol_type: request.protocol_type,
        protocol: request.protocol_name,
        assignments: request
            .assignments
            .into_iter()
            .map(|part| (part.member_id.into(), group::copy_bytes(&part.assignment)))
            .collect(),
    }
}

fn error_response(error_code: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for SyncGroupRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<SyncGroupResponse> {
        Some(error_response(code))
    }
}
