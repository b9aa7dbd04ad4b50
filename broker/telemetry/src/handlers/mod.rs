//! Client telemetry APIs (KIP-714).

mod client;
mod get_telemetry_subscriptions;
mod local;
mod push_telemetry;

use std::sync::Arc;

use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;

use crate::telemetry::Telemetry;

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<Arc<Telemetry>> = &[
    (ApiKey::GetTelemetrySubscriptions, |raw, telemetry| raw.run_sync(|ctx, request| get_telemetry_subscriptions::handle(ctx, telemetry, request))),
    (ApiKey::PushTelemetry, |raw, telemetry| raw.run_sync(|ctx, request| push_telemetry::handle(ctx, telemetry, request))),
];
