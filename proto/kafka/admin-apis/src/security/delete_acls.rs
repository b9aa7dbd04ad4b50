//! DeleteAcls: forwarded (R4.50, R4.52).
//!
//! This module must not match ACLs. The controller matches ACLs.

use grpc::v1;
use wire::ErrorCode;
use wire::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};

use super::{ApiError, UNKNOWN, forward_and_wait, to_api_error};
use crate::context::{AdminContext, ErrorResponse};

/// Returns true if any enum field has the value UNKNOWN.
pub fn has_unknown_enum(request: &DeleteAclsRequest) -> bool {
    request.filters.iter().any(|filter| {
        let numbers = [
            filter.resource_type_filter,
            filter.pattern_type_filter,
            filter.operation,
            filter.permission_type,
        ];
        numbers.contains(&UNKNOWN)
    })
}

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: DeleteAclsRequest) -> DeleteAclsResponse {
    let command = v1::DeleteAclsRequest {
        caller: Some(ctx.caller()),
        filters: request.filters.iter().map(to_filter).collect(),
    };
    match forward_and_wait(&ctx, command, |reply: &v1::DeleteAclsReply| reply.visible_at).await {
        Ok(reply) => DeleteAclsResponse {
            filter_results: reply.filters.into_iter().map(to_result).collect(),
            ..Default::default()
        },
        Err(error) => error_response(&request, &error),
    }
}

fn to_filter(provided: &DeleteAclsFilter) -> v1::AclFilter {
    v1::AclFilter {
        resource_type: provided.resource_type_filter.into(),
        pattern_type: provided.pattern_type_filter.into(),
        name: provided.resource_name_filter.clone(),
        principal: provided.principal_filter.clone(),
        host: provided.host_filter.clone(),
        operation: provided.operation.into(),
        permission: provided.permission_type.into(),
    }
}

fn to_result(deleted: v1::DeletedAcls) -> DeleteAclsFilterResult {
    let (error_code, error_message) = to_api_error(deleted.refused.as_ref());
    DeleteAclsFilterResult {
        error_code,
        error_message,
        matching_acls: deleted.acls.into_iter().map(to_matching_acl).collect(),
    }
}

fn to_matching_acl(acl: v1::Acl) -> DeleteAclsMatchingAcl {
    // These values were single bytes when the controller received them.
    let number = |number: i32| i8::try_from(number).unwrap_or(UNKNOWN);
    DeleteAclsMatchingAcl {
        resource_type: number(acl.resource_type),
        resource_name: acl.name,
        pattern_type: number(acl.pattern_type),
        principal: acl.principal,
        host: acl.host,
        operation: number(acl.operation),
        permission_type: number(acl.permission),
        error_message: None,
        ..Default::default()
    }
}

fn error_response(request: &DeleteAclsRequest, (code, message): &ApiError) -> DeleteAclsResponse {
    let results = request.filters.iter().map(|_| DeleteAclsFilterResult {
        error_code: *code,
        error_message: message.clone(),
        matching_acls: Vec::new(),
    });
    DeleteAclsResponse {
        filter_results: results.collect(),
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for DeleteAclsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<DeleteAclsResponse> {
        Some(error_response(self, &(code, None)))
    }
}
