//! UpdateFeatures: forwarded (R4.80, R4.85).

use grpc::v1;
use wire::ErrorCode;
use wire::messages::update_features::{
    UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// The maximum wait for this node's metadata to show the change. The request's own timeout is ignored (R0.4).
const METADATA_WAIT_TIMEOUT_MS: i32 = 5_000;

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: UpdateFeaturesRequest) -> UpdateFeaturesResponse {
    // A controller of an older release does not know this command, which would be retried until the timeout.
    match ctx.active_controller_status().await {
        Ok(active) if active.features.is_empty() => {
            let reason = format!(
                "no feature level was changed: controller {} runs a release that cannot change feature \
                 levels; upgrade it first",
                active.id
            );
            return error_response(ErrorCode::INVALID_UPDATE_VERSION, Some(reason));
        }
        Ok(_) => {}
        Err(error) => return error_response(errors::code_for_forward_error(error), Some(error.to_string())),
    }
    let updates = request.feature_updates.iter().map(|entry| v1::FeatureUpdate {
        name: entry.feature.clone(),
        level: entry.max_version_level.into(),
        upgrade_type: entry.upgrade_type.into(),
    });
    let command = v1::UpdateFeaturesRequest {
        caller: Some(ctx.caller()),
        updates: updates.collect(),
        validate_only: request.validate_only,
    };
    let reply = ctx.forward_with_default_timeout(command).await;
    let reply = match errors::check_reply::<v1::UpdateFeaturesRequest>(reply) {
        Ok(reply) => reply,
        Err((code, message)) => return error_response(code, Some(message)),
    };
    ctx.wait_until_visible(reply.visible_at, METADATA_WAIT_TIMEOUT_MS)
        .await;
    let results = request
        .feature_updates
        .into_iter()
        .map(|entry| UpdatableFeatureResult {
            feature: entry.feature,
            error_code: ErrorCode::NONE,
            error_message: Some("NONE".to_owned()),
        });
    UpdateFeaturesResponse {
        results: results.collect(),
        ..error_response(ErrorCode::NONE, None)
    }
}

fn error_response(error_code: ErrorCode, error_message: Option<String>) -> UpdateFeaturesResponse {
    UpdateFeaturesResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for UpdateFeaturesRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<UpdateFeaturesResponse> {
        Some(error_response(code, None))
    }
}
