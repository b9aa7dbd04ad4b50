//! Moves replicas between brokers, using only standard Kafka requests. All progress is stored in the cluster, so an
//! interrupted command can simply be run again.
//!
//! [`cluster_state`] is the current placement, [`plan`] computes the target, and [`proposal`] prints it. [`executor`]
//! starts reassignments for [`fixed_plan`], which applies one plan, and for [`drain`], which plans again in every
//! round. [`throttles`] and `cordons` change the configuration, and use `markers` to undo only their own changes.
//! `progress` and [`stalls`] find the moves that are stuck, and `new_leaders` checks that moved partitions are served.

pub mod cluster_state;
pub(crate) mod configs;
mod cordons;
pub mod drain;
mod drain_plan;
pub mod election;
pub mod executor;
pub mod fixed_plan;
mod markers;
mod model;
mod new_leaders;
pub mod plan;
mod progress;
#[cfg(test)]
mod progress_tests;
pub mod proposal;
pub mod requests;
pub mod stalls;
#[cfg(test)]
mod tests;
pub mod throttles;
