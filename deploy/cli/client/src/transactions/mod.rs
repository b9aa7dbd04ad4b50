//! Inspects transactions from both sides: partition leaders and coordinators. Nothing here changes the cluster, not
//! even by creating `__transaction_state`.
//!
//! From the bottom layer up: `open` queries leaders and `coordinator_state`
//! queries coordinators; `probe` verifies that no coordinator or id was missed; `hanging` combines both sides.

pub mod coordinator_state;
pub mod examples;
pub mod hanging;
pub mod open;
mod probe;
