//! What this broker counts, under the names that Kafka's operators chart, and what probes are told.
//!
//! ```text
//!  counts (requests, traffic, waiting, idle, logins, cleaner) ◄─ storage, net, handlers: an atomic addition on what they hold already
//!  gauges, watched ─► the state of the node, found out when somebody looks
//! ```
//! Must not: be asked for a decision.

mod cleaner;
mod counts;
mod gauges;
mod idle;
mod logins;
mod partitions;
mod requests;
mod stage_clock;
#[cfg(test)]
mod tests;
mod traffic;
mod transactions;
mod waiting;
mod watched;

pub use counts::BrokerMetrics;
pub use gauges::register_gauges;
pub use logins::{AuthCounters, AuthenticationMetrics};
pub use requests::{RequestTimings, Requester, SentResponse};
pub use stage_clock::AppendTimings;
pub use traffic::TopicMetrics;
pub use waiting::GaugeGuard;
pub use watched::{BrokerMonitor, Health, HealthStatus};
