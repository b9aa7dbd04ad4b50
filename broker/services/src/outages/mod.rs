//! Health from what this broker can serve: one report for `millrace status`, the readiness probe and the metrics.
//!
//! Requests record their own failures in [`broker_partitions::outages`]. `probe` finds those that need no client, and
//! `report` lists what has lasted.

pub mod mutants;
pub(crate) mod probe;
pub mod report;
