//! The broker's metrics, under the names that Kafka operators use, and its health probes.
//!
//! ```text
//!  counters (requests, traffic, purgatory, idle, authentication, cleaner) ◄─ storage, net, handlers: one atomic add
//!  gauges, health ─► the node's state, read at scrape time
//!  consumer_lag ─► the coordinators and the partition leaders, queried after a scrape
//! ```
//! This module must not be used for a decision.

mod authentication;
mod cleaner;
mod clients;
mod consumer_lag;
mod counters;
mod gauges;
mod groups;
mod health;
mod idle;
mod mirrors;
mod partitions;
mod produce_stages;
mod purgatory;
mod remote_gauges;
mod requests;
mod share;
mod share_gauges;
#[cfg(test)]
mod tests;
mod transactions;

pub use authentication::{AuthCounters, AuthenticationMetrics};
pub use counters::BrokerMetrics;
pub use gauges::register_gauges;
pub use health::{BrokerMonitor, Health, HealthStatus};
pub use produce_stages::AppendTimings;
pub use purgatory::GaugeGuard;
pub use requests::{RequestTimings, Requester, SentResponse};
