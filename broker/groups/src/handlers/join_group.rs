//! JoinGroup (G-6 to G-20). The response may wait for a whole rebalance.
//!
//! This module must not know the members of a group.

use broker_requests::context::RequestContext;
use groups_core::error_codes::code_for_group;
use groups_core::{JoinCapabilities, JoinGroup, JoinGroupError, JoinGroupResult, MemberId, Protocol};
use ids::Uuid;
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::join_group::{JoinGroupRequest, JoinGroupResponse, JoinGroupResponseMember};

use super::group;
use super::local::Local;
use crate::handlers::member_events;

/// First version in which a new member receives its ID before it joins.
const MEMBER_ID_REQUIRED_MIN_VERSION: i16 = 4;
/// First version in which the group leader can be instructed to skip the assignment.
const SKIP_ASSIGNMENT_MIN_VERSION: i16 = 9;
/// First version with a separate rebalance timeout.
const REBALANCE_TIMEOUT_MIN_VERSION: i16 = 1;
/// First version in which "no protocol" is null.
const NULL_PROTOCOL_MIN_VERSION: i16 = 7;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: JoinGroupRequest) -> JoinGroupResponse {
    if !group::authorize(&ctx, Operation::Read, &request.group_id) {
        return error_response(&ctx, ErrorCode::GROUP_AUTHORIZATION_FAILED, &MemberId::default());
    }
    let group = request.group_id.clone();
    let instance = request.group_instance_id.as_deref().map(Into::into);
    let names = request
        .protocols
        .iter()
        .take(10)
        .map(|protocol| format!("{:.100}", protocol.name));
    let assignors = text::list::join(names, ", ");
    // No member ID is returned if the coordinator is unavailable.
    match group::call_coordinator(&ctx, &group, to_join(&ctx, request)).await {
        Ok(Ok(joined)) => {
            member_events::record_join(&ctx, &group, &joined.member);
            success_response(joined)
        }
        Ok(Err(JoinGroupError { reason, member })) => {
            member_events::record_rejection(&ctx, &group, instance, reason, &assignors);
            error_response(&ctx, code_for_group(reason), &member)
        }
        Err(code) => error_response(&ctx, code, &MemberId::default()),
    }
}

fn to_join(ctx: &RequestContext, request: JoinGroupRequest) -> JoinGroup {
    let random_id = ctx.random_id();
    let version = ctx.version.0;
    JoinGroup {
        group: request.group_id.into(),
        member: request.member_id.into(),
        instance: request.group_instance_id.map(Into::into),
        client: group::client_info(ctx),
        session_timeout_ms: request.session_timeout_ms,
        rebalance_timeout_ms: if version >= REBALANCE_TIMEOUT_MIN_VERSION {
            request.rebalance_timeout_ms
        } else {
            request.session_timeout_ms
        },
        protocol_type: request.protocol_type,
        protocols: request
            .protocols
            .into_iter()
            .map(|protocol| Protocol {
                name: protocol.name,
                metadata: group::copy_bytes(&protocol.metadata),
            })
            .collect(),
        capabilities: JoinCapabilities {
            requires_known_member_id: version >= MEMBER_ID_REQUIRED_MIN_VERSION,
            supports_skip_assignment: version >= SKIP_ASSIGNMENT_MIN_VERSION,
        },
        member_id_suffix: format_uuid(random_id),
        random_member_id: random_id.to_string().into(),
        reason: request.reason.unwrap_or_default(),
    }
}

/// Formats an ID as `8-4-4-4-12` hex digits, the suffix of Kafka's member IDs (G-9).
fn format_uuid(id: Uuid) -> String {
    let digits = format!("{:032x}", id.0);
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| &digits[range]);
    parts.join("-")
}

fn success_response(joined: JoinGroupResult) -> JoinGroupResponse {
    JoinGroupResponse {
        generation_id: joined.generation.0,
        protocol_type: Some(joined.protocol_type),
        protocol_name: Some(joined.protocol),
        leader: joined.leader.as_str().to_owned(),
        skip_assignment: joined.skip_assignment,
        member_id: joined.member.as_str().to_owned(),
        members: joined
            .members
            .into_iter()
            .map(|member| JoinGroupResponseMember {
                member_id: member.member.as_str().to_owned(),
                group_instance_id: member.instance.map(|instance| instance.as_str().to_owned()),
                metadata: member.metadata,
            })
            .collect(),
        ..Default::default()
    }
}

fn error_response(ctx: &RequestContext, error_code: ErrorCode, member: &MemberId) -> JoinGroupResponse {
    JoinGroupResponse {
        error_code,
        generation_id: -1,
        protocol_type: None,
        protocol_name: (ctx.version.0 < NULL_PROTOCOL_MIN_VERSION).then(String::new),
        member_id: member.as_str().to_owned(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for JoinGroupRequest {
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<JoinGroupResponse> {
        Some(error_response(ctx, code, &self.member_id.as_str().into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_id_suffix_is_formatted_as_a_uuid() {
        let id = format_uuid(Uuid::from_random_bits(u128::MAX));
        assert_eq!(id.len(), 36);
        assert_eq!(&id[13..15], "-4");
    }
}
