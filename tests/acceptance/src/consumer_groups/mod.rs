//! `cargo acceptance consumer-groups`: the consumer rebalance protocol (KIP-848) with stock clients under faults, with Apache
//! Kafka's tools, and compared with Apache Kafka.

mod copier;
mod events;
mod group;
pub mod librdkafka_member;
mod member;
mod migration;
mod mixed;
mod records;
mod speed;
mod tools;

use crate::group_clusters;
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("mixed", || group_clusters::with_replicated(mixed::run));
    report.check("migration", || group_clusters::with_replicated(migration::run));
    report.check("copier", || group_clusters::with_replicated(copier::run));
    tools::checks(report);
    speed::checks(report);
}
