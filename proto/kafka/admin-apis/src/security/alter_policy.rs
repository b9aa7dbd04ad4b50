//! AlterPolicy, a private API: sets or deletes a policy. The controller authorizes the change.

use grpc::v1;
use metadata::feature::RequiredLevel;
use wire::ErrorCode;
use wire::messages::{AlterPolicyRequest, AlterPolicyResponse};

use super::{ApiError, forward_and_wait};
use crate::context::{AdminContext, ErrorResponse};

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: AlterPolicyRequest) -> AlterPolicyResponse {
    let (error_code, error_message) = alter(&ctx, request)
        .await
        .err()
        .unwrap_or((ErrorCode::NONE, None));
    AlterPolicyResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

async fn alter(ctx: &impl AdminContext, request: AlterPolicyRequest) -> Result<(), ApiError> {
    let required = RequiredLevel::FOR_POLICIES;
    // A controller of an earlier release would not respond.
    if !required.is_met(ctx.image()) {
        let message = format!(
            "policies need {} at {}; run `millrace features upgrade --what-if` to preview the upgrade",
            required.feature, required.level
        );
        return Err((ErrorCode::UNSUPPORTED_VERSION, Some(message)));
    }
    let command = v1::AlterPolicyRequest {
        caller: Some(ctx.caller()),
        name: request.name,
        policy: request.policy,
        validate_only: request.validate_only,
    };
    forward_and_wait(ctx, command, |reply| reply.visible_at)
        .await
        .map(drop)
}

impl<C: AdminContext> ErrorResponse<C> for AlterPolicyRequest {
    fn error_response(&self, _: &C, error_code: ErrorCode) -> Option<AlterPolicyResponse> {
        Some(AlterPolicyResponse {
            error_code,
            ..Default::default()
        })
    }
}
