//! PushTelemetry (D-7).

use broker_requests::context::RequestContext;
use config::keys;
use ids::Uuid;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::codec::{self, Codec, CodecError};
use wire::messages::{PushTelemetryRequest, PushTelemetryResponse};

use super::client;
use super::local::Local;
use crate::telemetry::Telemetry;
use crate::{TelemetryError, decode_samples};

/// The instance IDs that Kafka reserves.
const RESERVED_IDS: [Uuid; 2] = [Uuid::ZERO, Uuid(1)];
/// The number of series of one client, so that a few clients cannot fill the store.
const CLIENT_SERIES_MAX: usize = 5_000;

/// Handles the request.
pub fn handle(
    ctx: &RequestContext,
    telemetry: &Telemetry,
    request: &PushTelemetryRequest,
) -> PushTelemetryResponse {
    response(push(ctx, telemetry, request).map_or_else(client::code_for_telemetry, |()| ErrorCode::NONE))
}

fn push(
    ctx: &RequestContext,
    telemetry: &Telemetry,
    request: &PushTelemetryRequest,
) -> Result<(), TelemetryError> {
    if RESERVED_IDS.contains(&request.client_instance_id) {
        return Err(TelemetryError::InvalidRequest);
    }
    let store = &telemetry.store;
    let now = ctx.node.now();
    let (client, subscription) = client::identify(ctx, telemetry, request.client_instance_id);
    store
        .lock()
        .admit_push(&client, &subscription, request.terminating, now)?;
    let codec = match Codec::from_id(request.compression_type.cast_unsigned()) {
        _ if request.subscription_id != subscription.id(client.instance) => {
            Err(TelemetryError::UnknownSubscription)
        }
        codec => codec.ok_or(TelemetryError::UnsupportedCompression),
    };
    let codec = codec.inspect_err(|_| store.lock().allow_get(&client))?;
    let bytes_max = ctx.node.config.size(keys::TELEMETRY_MAX_BYTES);
    if request.metrics.len() > bytes_max {
        return Err(TelemetryError::TooLarge);
    }
    if request.metrics.is_empty() || subscription.metrics.is_empty() {
        return Ok(());
    }
    let payload = codec::decompress(codec, &request.metrics, bytes_max).map_err(|error| match error {
        CodecError::OverBudget { .. } => TelemetryError::TooLarge,
        _ => TelemetryError::Malformed,
    })?;
    let samples = decode_samples(&payload, |name| subscription.includes(name), CLIENT_SERIES_MAX)
        .ok_or(TelemetryError::Malformed)?;
    store.lock().put(client, samples, now);
    Ok(())
}

fn response(error_code: ErrorCode) -> PushTelemetryResponse {
    PushTelemetryResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for PushTelemetryRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<PushTelemetryResponse> {
        Some(response(code))
    }
}
