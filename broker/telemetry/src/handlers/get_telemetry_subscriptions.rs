//! GetTelemetrySubscriptions (D-7).

use broker_requests::context::RequestContext;
use config::keys;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::codec::Codec;
use wire::messages::{GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse};

use super::client;
use super::local::Local;
use crate::telemetry::Telemetry;

/// In order of preference.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

/// Handles the request.
pub fn handle(
    ctx: &RequestContext,
    telemetry: &Telemetry,
    request: &GetTelemetrySubscriptionsRequest,
) -> GetTelemetrySubscriptionsResponse {
    let instance = Some(request.client_instance_id)
        .filter(|id| !id.is_zero())
        .unwrap_or_else(|| ctx.random_id());
    let (client, subscription) = client::identify(ctx, telemetry, instance);
    if let Err(error) = telemetry
        .store
        .lock()
        .admit_get(&client, &subscription, ctx.node.now())
    {
        return error_response(client::code_for_telemetry(error));
    }
    GetTelemetrySubscriptionsResponse {
        client_instance_id: instance,
        subscription_id: subscription.id(instance),
        accepted_compression_types: CODECS.map(|codec| codec.id().cast_signed()).into(),
        push_interval_ms: i32::try_from(subscription.interval.as_millis()).unwrap_or(i32::MAX),
        telemetry_max_bytes: i32::try_from(ctx.node.config.get(keys::TELEMETRY_MAX_BYTES))
            .unwrap_or(i32::MAX),
        delta_temporality: true,
        requested_metrics: subscription.metrics.into_iter().collect(),
        ..Default::default()
    }
}

fn error_response(error_code: ErrorCode) -> GetTelemetrySubscriptionsResponse {
    GetTelemetrySubscriptionsResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for GetTelemetrySubscriptionsRequest {
    fn error_response(
        &self,
        _: &RequestContext,
        code: ErrorCode,
    ) -> Option<GetTelemetrySubscriptionsResponse> {
        Some(error_response(code))
    }
}
