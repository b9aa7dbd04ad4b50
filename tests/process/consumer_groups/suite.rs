//! `cargo acceptance consumer-groups`: the consumer rebalance protocol (KIP-848) with stock clients under faults, with Apache
//! Kafka's tools, and compared with Apache Kafka.
#![cfg(feature = "nightly")]

use super::{causes, clusters, copier, migration, mixed, speed, tools};
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("mixed", || clusters::with_replicated(mixed::run));
    report.check("migration", || clusters::with_replicated(migration::run));
    report.check("copier", || clusters::with_replicated(copier::run));
    causes::checks(report);
    tools::checks(report);
    speed::checks(report);
}
