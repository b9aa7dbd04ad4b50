//! `cargo acceptance streams-groups`: streams groups (KIP-1071) with Kafka Streams under faults, Apache Kafka's tools, and
//! client telemetry (KIP-714) from many clients.
#![cfg(feature = "nightly")]

use anyhow::ensure;
use harness::tools::conformance;

use super::{faults, tools};
use crate::monitoring::telemetry_scale;
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("probes", || {
        let counts = conformance::check(
            &conformance::cluster()?.start()?.bootstrap(),
            &["streams/", "cluster/"],
        )?;
        ensure!(
            counts.lines.is_empty() && counts.same > 0,
            "{}",
            counts.lines.join("\n")
        );
        Ok(format!("{} cases get Apache Kafka's responses", counts.same))
    });
    report.check("faults", faults::run);
    report.check("no thread lost", faults::lose_no_thread);
    report.check("migration", faults::migrate);
    tools::checks(report);
    report.check("telemetry", telemetry_scale::run);
}
