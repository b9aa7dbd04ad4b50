//! Health from what this broker can serve: one report for `millrace status`, the readiness probe and the metrics.
//!
//! Requests record their own failures in [`broker_partitions::outages`]. `probe` finds those that need no client, and
//! `report` lists what has lasted. `clients` does the same for the failures that belong to a listener.

mod advice;
pub mod applications;
pub mod clients;
pub mod mutants;
pub mod probe;
pub mod report;
