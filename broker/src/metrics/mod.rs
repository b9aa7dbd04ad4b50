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
pub use gauges::gauges;
pub use logins::{Logins, Results};
pub use requests::{AskedBy, Sent, Stages};
pub use stage_clock::Appending;
pub use traffic::TopicTraffic;
pub use waiting::WaitCount;
pub use watched::{Health, State, Watch};
