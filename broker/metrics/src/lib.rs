//! The broker's counters, under the names that Kafka operators use, and its health probes. Counting is one atomic add.
//! The values that are read from the node's state at scrape time are in `gauges`.
//!
//! This crate must not be used for a decision.
#![deny(clippy::unwrap_used)]

mod authentication;
mod cleaner;
pub mod client_failures;
pub mod client_traffic;
mod counters;
pub mod damaged_records;
mod group_history;
pub mod groups;
mod health;
mod observer;
mod produce_stages;
mod purgatory;
mod requests;
mod share;
#[cfg(test)]
mod tests;
mod transactions;

pub use authentication::{AuthCounters, AuthenticationMetrics};
pub use counters::BrokerMetrics;
pub use health::{BrokerMonitor, Health, HealthStatus};
pub use observer::{LockChange, Observed, Observer};
pub use produce_stages::AppendTimings;
pub use purgatory::GaugeGuard;
pub use requests::{RequestTimings, Requester, SentResponse};
