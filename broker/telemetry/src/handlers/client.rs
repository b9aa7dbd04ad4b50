//! Identifies the sender of a telemetry request, and finds its subscription.

use broker_requests::connected_clients::truncated;
use broker_requests::context::RequestContext;
use ids::Uuid;
use wire::ErrorCode;

use crate::store::TelemetryError;
use crate::telemetry::Telemetry;
use crate::{ClientIdentity, Subscription};

/// Returns the client's identity, and what the subscriptions request from it.
pub fn identify(
    ctx: &RequestContext,
    telemetry: &Telemetry,
    instance: Uuid,
) -> (ClientIdentity, Subscription) {
    let software = ctx.session.software();
    let attribute = |name: &str| match name {
        "client_id" => ctx.client_id.as_deref().map(str::to_owned),
        "client_instance_id" => Some(instance.to_string()),
        "client_software_name" => Some(software.map_or("unknown", |software| &software.name).to_owned()),
        "client_software_version" => Some(
            software
                .map_or("unknown", |software| &software.version)
                .to_owned(),
        ),
        "client_source_address" => Some(ctx.client_host.to_string()),
        "client_source_port" => Some(ctx.client_port.to_string()),
        _ => None,
    };
    let identity = ClientIdentity {
        instance,
        principal: ctx.peer.principal.to_string().into(),
        client_id: truncated(ctx.client_id.as_deref().unwrap_or_default()).into(),
        host: ctx.client_host,
    };
    (
        identity,
        telemetry.subscriptions.for_client(&ctx.image, attribute),
    )
}

/// Returns the code for a rejected telemetry request (D-7).
pub fn code_for_telemetry(error: TelemetryError) -> ErrorCode {
    match error {
        TelemetryError::InvalidRequest => ErrorCode::INVALID_REQUEST,
        TelemetryError::Throttled => ErrorCode::THROTTLING_QUOTA_EXCEEDED,
        TelemetryError::UnknownSubscription => ErrorCode::UNKNOWN_SUBSCRIPTION_ID,
        TelemetryError::UnsupportedCompression => ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
        TelemetryError::TooLarge => ErrorCode::TELEMETRY_TOO_LARGE,
        TelemetryError::Malformed => ErrorCode::INVALID_RECORD,
    }
}
