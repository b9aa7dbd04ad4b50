//! Client telemetry APIs (KIP-714).

mod client;
pub mod get_telemetry_subscriptions;
pub mod push_telemetry;
