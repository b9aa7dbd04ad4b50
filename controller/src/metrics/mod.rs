//! What a controller counts, under the names that Kafka's operators chart, and what probes are told of it.
//!
//! Must not: be asked for a decision, or keep the driver waiting: what can be found out of the published state is found
//! out when somebody looks.

mod counters;
mod gauges;
mod health;
mod raft;
#[cfg(test)]
mod tests;
mod window;

pub use counters::ControllerMetrics;
pub use gauges::register_gauges;
pub use health::ControllerHealth;
