//! UpdateFeatures: forwarded (R4.80, R4.85).

use millrace_proto::v1;
use wire::ErrorCode;
use wire::messages::update_features::{
    UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use crate::controllers::status;
use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// How long the answer waits for this broker to see it too. The time in the request counts for nothing (R0.4).
const VISIBLE_WITHIN_MS: i32 = 5_000;

/// Answers the request.
pub async fn answer(call: Call, request: UpdateFeaturesRequest) -> UpdateFeaturesResponse {
    // One of an older release would not know the question, and be asked again and again.
    match status::of_the_active(&call.node.controllers).await {
        Ok(active) if active.features.is_empty() => {
            let why = format!(
                "no level was changed, for controller {} is of a release that cannot: start it with a newer one",
                active.id
            );
            return refused(ErrorCode::INVALID_UPDATE_VERSION, Some(why));
        }
        Ok(_) => {}
        Err(error) => return refused(errors::OUT_OF_TIME, Some(error.to_string())),
    }
    let updates = request.feature_updates.iter().map(|one| v1::FeatureUpdate {
        name: one.feature.clone(),
        level: one.max_version_level.into(),
        upgrade_type: one.upgrade_type.into(),
    });
    let command = v1::UpdateFeaturesRequest {
        caller: Some(call.caller()),
        updates: updates.collect(),
        validate_only: request.validate_only,
    };
    let reply = match call.node.forward_timeless(command).await {
        Ok(reply) => reply,
        Err(error) => return refused(errors::of_unforwarded(error), Some(error.to_string())),
    };
    if let Some(refusal) = reply.refusal {
        return refused(errors::of_refusal(&refusal), Some(refusal.message));
    }
    call.node.until_visible(reply.visible_at, VISIBLE_WITHIN_MS).await;
    let results = request
        .feature_updates
        .into_iter()
        .map(|one| UpdatableFeatureResult {
            feature: one.feature,
            error_code: ErrorCode::NONE,
            error_message: Some("NONE".to_owned()),
        });
    UpdateFeaturesResponse {
        results: results.collect(),
        ..refused(ErrorCode::NONE, None)
    }
}

fn refused(error_code: ErrorCode, error_message: Option<String>) -> UpdateFeaturesResponse {
    UpdateFeaturesResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

impl Refusable for UpdateFeaturesRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<UpdateFeaturesResponse> {
        Some(refused(code, None))
    }
}
