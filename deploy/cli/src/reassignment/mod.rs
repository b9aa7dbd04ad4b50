//! Moves replicas between brokers, using only standard Kafka requests. All progress is stored in the cluster, so an
//! interrupted command can simply be run again.
//!
//! [`cluster_state`] is the current placement, [`plan`] computes the target, [`throttles`] limits the rate,
//! [`executor`] applies a plan, [`proposal`] prints one, and [`drain`] empties brokers.

pub mod cluster_state;
pub mod drain;
pub mod executor;
pub mod plan;
pub mod proposal;
#[cfg(test)]
mod tests;
pub mod throttles;
