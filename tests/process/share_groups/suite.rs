//! `cargo acceptance share-groups`: share groups (KIP-932) with stock clients under faults, with Apache Kafka's tools, and
//! compared with Apache Kafka.
#![cfg(feature = "nightly")]

use super::{slow_disk, speed, tools, workers};
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("workers", workers::run);
    tools::checks(report);
    report.check("slow disk", slow_disk::run);
    report.check("speed: 1 worker", speed::compare::<1>);
    report.check("speed: 50 workers", speed::compare::<50>);
}
