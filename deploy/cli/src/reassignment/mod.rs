//! Replicas that go to other brokers, by nothing but Kafka's own requests. All that is in progress stands in the cluster, so a
//! command that was interrupted is simply run again.
//!
//! [`picture`] is where everything lies, [`plan`] decides where it is to go, [`throttles`] sets the pace, [`mover`] carries a plan
//! out, [`proposal`] shows one, and [`drain`] empties brokers.

pub mod cluster_state;
pub mod drain;
pub mod executor;
pub mod plan;
pub mod proposal;
#[cfg(test)]
mod tests;
pub mod throttles;
