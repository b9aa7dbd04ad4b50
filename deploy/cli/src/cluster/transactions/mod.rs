//! Inspects transactions from both sides: partition leaders and coordinators. Nothing here changes the cluster, not
//! even by creating `__transaction_state`.
//!
//! From the bottom layer up: `fan_out` queries several brokers at once; `open` queries leaders and `coordinator_state`
//! queries coordinators; `probe` verifies that no coordinator or id was missed; `hanging` combines both sides.

pub mod coordinator_state;
mod fan_out;
pub mod hanging;
pub mod open;
mod probe;

pub use fan_out::BrokerFanOut;
