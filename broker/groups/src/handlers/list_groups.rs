//! ListGroups (G-57): the groups that this broker coordinates. Tools query every broker.
//!
//! This module must not query other brokers.

use broker_requests::context::RequestContext;
use coordinator_core::error_codes::code_for_coordinator;
use coordinator_core::{CoordinatorUnavailable, ListGroups};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};

use super::local::Local;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ListGroupsRequest) -> ListGroupsResponse {
    let listing = ctx
        .node
        .coordinators
        .list(&ctx.image, ctx.node.id, ListGroups)
        .await;
    let matches_filter = |filter: &[String], word: &str| {
        filter.is_empty()
            || filter
                .iter()
                .any(|requested| requested.trim().eq_ignore_ascii_case(word))
    };
    // A client that may describe the cluster sees all groups.
    let is_cluster_authorized = ctx.authorize_cluster_quietly(Operation::Describe);
    let is_authorized = |group: &str| {
        is_cluster_authorized || ctx.authorize_quietly(Operation::Describe, ResourceType::Group, group)
    };
    let is_loading = listing.unavailable == Some(CoordinatorUnavailable::LoadInProgress);
    let groups = listing
        .into_items()
        .filter(|group| is_authorized(group.group.as_str()))
        .filter(|group| matches_filter(&request.types_filter, group.group_type.name()))
        .filter(|group| matches_filter(&request.states_filter, group.state));
    ListGroupsResponse {
        error_code: if is_loading {
            code_for_coordinator(CoordinatorUnavailable::LoadInProgress)
        } else {
            ErrorCode::NONE
        },
        groups: groups
            .map(|group| ListedGroup {
                group_id: group.group.as_str().to_owned(),
                protocol_type: group.protocol_type,
                group_state: group.state.to_owned(),
                group_type: group.group_type.name().to_owned(),
            })
            .collect(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ListGroupsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ListGroupsResponse> {
        Some(ListGroupsResponse {
            error_code: code,
            ..Default::default()
        })
    }
}
