//! `cargo acceptance tiered`: tiered storage under faults, its speed and request counts on MinIO, its speed beside Apache
//! Kafka's, and the size of its metadata.
#![cfg(feature = "nightly")]

use super::workload::Workload;
use super::{faults, metadata_size, on_directory, on_minio};
use crate::backup_restore::each_object;
use crate::report::Report;

/// Runs all checks. `size_percent` scales the measured logs; the goals are stated for 100.
pub fn run_suite(report: &mut Report, size_percent: u32) {
    let workload = Workload::new(size_percent);
    report.check("faults", faults::run);
    report.check("lost objects", each_object::sweep);
    if report.selects_any("speed: MinIO") {
        on_minio::checks(report, &workload);
    }
    report.check("speed: beside Apache Kafka", || on_directory::compare(&workload));
    report.check("metadata", || metadata_size::measure(size_percent));
}
