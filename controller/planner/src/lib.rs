//! Decides where replicas and leaders belong. The active controller's balancer, its placement of diskless leaders, and the
//! commands that balance and drain all use it.
//!
//! Describe a [`Cluster`], give it to a [`Planner`], and pursue goals in their order. Each goal sees the cluster as the
//! earlier moves leave it, and does not undo them.
//!
//! The crate is pure, and must not start a move or know when one is safe to start.

#![deny(clippy::unwrap_used)]

mod cluster;
mod cluster_model;
pub mod diskless;
mod disks;
mod distribution;
mod goals;
mod leaders;
mod load;
mod plan;
mod repair;
mod replica_distribution;
mod spread;
#[cfg(test)]
mod tests;

pub use cluster::{Availability, Broker, Cluster, Disk, Limits, Partition, Restriction, Topic};
pub use cluster_model::Planner;
pub use plan::{Cause, Move, MoveKind, Obstacle, Plan};
