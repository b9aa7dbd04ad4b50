//! The controller's metrics, under Kafka's names, and its health probes.
//!
//! This module must not influence a decision, or block the driver. Values that derive from the published state are
//! computed at scrape time.

mod balancer;
mod counters;
mod findings;
mod gauges;
mod health;
mod raft;
#[cfg(test)]
mod tests;
mod window;

pub use counters::ControllerMetrics;
pub use gauges::register_gauges;
pub use health::ControllerHealth;
