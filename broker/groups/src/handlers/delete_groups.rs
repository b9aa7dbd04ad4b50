//! DeleteGroups (G-54): deletes only empty groups.
//!
//! This module must not delete a group that a member may rejoin.

use broker_requests::context::RequestContext;
use coordinator_core::DeleteGroup;
use groups_core::Refusal;
use groups_core::error_codes::code_for_group;
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::delete_groups::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};

use super::group;
use super::local::Local;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: DeleteGroupsRequest) -> DeleteGroupsResponse {
    let mut results = Vec::with_capacity(request.groups_names.len());
    for group in group::dedup(&request.groups_names) {
        results.push(to_result(group, delete(&ctx, group).await));
    }
    DeleteGroupsResponse {
        results,
        ..Default::default()
    }
}

async fn delete(ctx: &RequestContext, group: &str) -> ErrorCode {
    if !group::authorize(ctx, Operation::Delete, group) {
        return ErrorCode::GROUP_AUTHORIZATION_FAILED;
    }
    if group.is_empty() {
        return code_for_group(Refusal::InvalidGroupId);
    }
    match group::call_coordinator(ctx, group, DeleteGroup(group.into())).await {
        Ok(Ok(())) => {
            ctx.node.metrics.groups.history.lock().forget(group);
            ErrorCode::NONE
        }
        Ok(Err(reason)) => code_for_group(reason),
        Err(code) => code,
    }
}

fn to_result(group: &str, error_code: ErrorCode) -> DeletableGroupResult {
    DeletableGroupResult {
        group_id: group.to_owned(),
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DeleteGroupsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DeleteGroupsResponse> {
        Some(DeleteGroupsResponse {
            results: self
                .groups_names
                .iter()
                .map(|group| to_result(group, code))
                .collect(),
            ..Default::default()
        })
    }
}
