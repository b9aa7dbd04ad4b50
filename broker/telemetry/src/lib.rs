//! Client telemetry (KIP-714): the metrics that clients push, kept for the broker's Prometheus endpoint.
//!
//! ```text
//!  client-metrics configs ─► subscriptions ─► GetTelemetrySubscriptions: what to push, and how often
//!  PushTelemetry ─► samples ─► store (bounded, expiring) ─► scrape, and the lag in `group describe`
//! ```
//! This crate must not keep a metric that no subscription requests, or wait.
#![deny(clippy::unwrap_used)]

pub mod gauges;
pub mod handlers;
mod samples;
mod store;
mod subscriptions;
mod telemetry;
#[cfg(test)]
mod tests;

pub use self::samples::{SeriesKey, decode_samples};
pub use self::store::{ClientIdentity, ClientMetrics, TelemetryError, TelemetryStore};
pub use self::subscriptions::{Subscription, SubscriptionCache};
pub use self::telemetry::Telemetry;
