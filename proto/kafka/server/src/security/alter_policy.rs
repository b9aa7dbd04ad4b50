//! Sets or deletes a policy. The change is in tagged fields of IncrementalAlterConfigs, and the response has one result for it.

use grpc::v1::AlterPolicyRequest;
use metadata::feature::RequiredLevel;
use wire::ErrorCode;
use wire::messages::incremental_alter_configs::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};

use super::{ApiError, forward_and_wait};
use crate::context::AdminContext;

/// Handles a request that names a policy.
pub async fn handle(
    ctx: &impl AdminContext,
    request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let (error_code, error_message) = alter(ctx, request).await.err().unwrap_or((ErrorCode::NONE, None));
    IncrementalAlterConfigsResponse {
        responses: vec![AlterConfigsResourceResponse {
            error_code,
            error_message,
            ..Default::default()
        }],
        ..Default::default()
    }
}

async fn alter(ctx: &impl AdminContext, request: IncrementalAlterConfigsRequest) -> Result<(), ApiError> {
    let required = RequiredLevel::FOR_POLICIES;
    // A controller of an earlier release would not respond.
    if !required.is_met(ctx.image()) {
        let message = format!(
            "policies need {} at {}; run `millrace features upgrade --what-if` to preview the upgrade",
            required.feature, required.level
        );
        return Err((ErrorCode::UNSUPPORTED_VERSION, Some(message)));
    }
    let command = AlterPolicyRequest {
        caller: Some(ctx.caller()),
        name: request.policy_name,
        policy: request.policy,
        validate_only: request.validate_only,
    };
    forward_and_wait(ctx, command, |reply| reply.visible_at)
        .await
        .map(drop)
}
