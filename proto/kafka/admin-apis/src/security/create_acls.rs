//! CreateAcls: forwarded (R4.50, R4.51).
//!
//! This module must not validate an ACL. The controller validates ACLs.

use grpc::v1;
use wire::ErrorCode;
use wire::messages::create_acls::{AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse};

use super::{ApiError, UNKNOWN, forward_and_wait, to_api_error};
use crate::context::{AdminContext, ErrorResponse};

/// Returns true if any enum field has the value UNKNOWN.
pub fn has_unknown_enum(request: &CreateAclsRequest) -> bool {
    request.creations.iter().any(|acl| {
        let numbers = [
            acl.resource_type,
            acl.resource_pattern_type,
            acl.operation,
            acl.permission_type,
        ];
        numbers.contains(&UNKNOWN)
    })
}

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: CreateAclsRequest) -> CreateAclsResponse {
    let command = v1::CreateAclsRequest {
        caller: Some(ctx.caller()),
        acls: request.creations.iter().map(to_acl).collect(),
    };
    match forward_and_wait(&ctx, command, |reply: &v1::CreateAclsReply| reply.visible_at).await {
        Ok(reply) => build_response(
            reply
                .acls
                .iter()
                .map(|result| to_api_error(result.refused.as_ref())),
        ),
        // An ACL with a filter value such as ANY fails the whole request; Kafka returns this code without a message.
        Err((ErrorCode::INVALID_REQUEST, _)) => {
            error_response(&request, &(ErrorCode::UNKNOWN_SERVER_ERROR, None))
        }
        Err(error) => error_response(&request, &error),
    }
}

fn to_acl(provided: &AclCreation) -> v1::Acl {
    v1::Acl {
        resource_type: provided.resource_type.into(),
        pattern_type: provided.resource_pattern_type.into(),
        name: provided.resource_name.clone(),
        principal: provided.principal.clone(),
        host: provided.host.clone(),
        operation: provided.operation.into(),
        permission: provided.permission_type.into(),
    }
}

fn build_response(told: impl Iterator<Item = ApiError>) -> CreateAclsResponse {
    let results = told.map(|(error_code, error_message)| AclCreationResult {
        error_code,
        // As in Kafka, success has an empty message.
        error_message: error_message.or_else(|| (!error_code.is_error()).then(String::new)),
    });
    CreateAclsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

fn error_response(request: &CreateAclsRequest, error: &ApiError) -> CreateAclsResponse {
    build_response(request.creations.iter().map(|_| error.clone()))
}

impl<C: AdminContext> ErrorResponse<C> for CreateAclsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<CreateAclsResponse> {
        Some(error_response(self, &(code, None)))
    }
}
