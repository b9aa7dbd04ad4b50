//! What this broker counts, under the names that Kafka's operators chart, and what probes are told.
//!
//! ```text
//!  counts (requests, traffic, waiting, idle, logins, cleaner) ◄─ storage, net, handlers: an atomic addition on what they hold already
//!  gauges, watched ─► the state of the node, found out when somebody looks
//! ```
//! Must not: be asked for a decision.

mod authentication;
mod cleaner;
mod counters;
mod gauges;
mod health;
mod idle;
mod partitions;
mod produce_stages;
mod purgatory;
mod requests;
#[cfg(test)]
mod tests;
mod traffic;
mod transactions;

pub use authentication::{AuthCounters, AuthenticationMetrics};
pub use counters::BrokerMetrics;
pub use gauges::register_gauges;
pub use health::{BrokerMonitor, Health, HealthStatus};
pub use produce_stages::AppendTimings;
pub use purgatory::GaugeGuard;
pub use requests::{RequestTimings, Requester, SentResponse};
pub use traffic::TopicMetrics;
