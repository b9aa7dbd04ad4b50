//! DescribeGroups (G-58): classic groups. An unknown group is "Dead" in old versions and an error from version 6.
//!
//! This module must not parse member metadata.

use std::time::Duration;

use broker_requests::context::RequestContext;
use coordinator_core::DescribeClassicGroup;
use groups_core::{DescribedMember, GroupDescription};
use metadata::security::{Operation, ResourceType};
use server::{ErrorResponse, authorized_operations};
use wire::ErrorCode;
use wire::messages::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};

use super::group;
use super::local::Local;

/// First version that returns GROUP_ID_NOT_FOUND.
const GROUP_NOT_FOUND_MIN_VERSION: i16 = 6;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: DescribeGroupsRequest) -> DescribeGroupsResponse {
    let mut described = Vec::with_capacity(request.groups.len());
    for group in &request.groups {
        described.push(handle_one(&ctx, &request, group).await);
    }
    DescribeGroupsResponse {
        groups: described,
        ..Default::default()
    }
}

async fn handle_one(ctx: &RequestContext, request: &DescribeGroupsRequest, group: &str) -> DescribedGroup {
    if !group::authorize(ctx, Operation::Describe, group) {
        return error_result(group, ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let operations = if request.include_authorized_operations {
        authorized_operations::for_resource(ctx, ResourceType::Group, group)
    } else {
        authorized_operations::OMITTED
    };
    match group::call_coordinator(ctx, group, DescribeClassicGroup(group.into())).await {
        Ok(Some(found)) => DescribedGroup {
            authorized_operations: operations,
            ..to_response(group, found, request.include_rebalance_details)
        },
        Ok(None) if ctx.version.0 >= GROUP_NOT_FOUND_MIN_VERSION => DescribedGroup {
            error_message: Some(format!("group {group} not found")),
            group_state: "Dead".to_owned(),
            ..error_result(group, ErrorCode::GROUP_ID_NOT_FOUND)
        },
        Ok(None) => DescribedGroup {
            group_state: "Dead".to_owned(),
            authorized_operations: operations,
            ..error_result(group, ErrorCode::NONE)
        },
        Err(code) => error_result(group, code),
    }
}

fn to_response(group: &str, found: GroupDescription, with_details: bool) -> DescribedGroup {
    let detail =
        |duration: Option<Duration>| group::optional_millis(if with_details { duration } else { None });
    let member = |member: DescribedMember| DescribedGroupMember {
        member_id: member.member.as_str().to_owned(),
        group_instance_id: member.instance.map(|instance| instance.as_str().to_owned()),
        client_id: member.client.id,
        client_host: member.client.host,
        member_metadata: member.metadata,
        member_assignment: member.assignment,
        blocks_rebalance: with_details && member.blocks_rebalance,
        session_timeout_left_ms: detail(member.session_timeout_left),
    };
    DescribedGroup {
        group_id: group.to_owned(),
        group_state: found.state.name().to_owned(),
        protocol_type: found.protocol_type,
        protocol_data: found.protocol,
        members: found.members.into_iter().map(member).collect(),
        in_state_for_ms: detail(Some(found.in_state_for)),
        rebalance_timeout_left_ms: detail(found.rebalance_timeout_left),
        ..Default::default()
    }
}

fn error_result(group: &str, error_code: ErrorCode) -> DescribedGroup {
    DescribedGroup {
        error_code,
        group_id: group.to_owned(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeGroupsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeGroupsResponse> {
        Some(DescribeGroupsResponse {
            groups: self
                .groups
                .iter()
                .map(|group| error_result(group, code))
                .collect(),
            ..Default::default()
        })
    }
}
