//! The wire probes against three controllers and three brokers.
#![cfg(feature = "nightly")]

use harness::tools::conformance::{check, cluster};

use crate::report::Report;

/// The number of cases in the recording of Apache Kafka.
const CASES: usize = 409;

/// Runs the conformance check.
pub fn checks(report: &mut Report) {
    report.check("conformance", || {
        let cluster = cluster()?.start()?;
        let counts = check(&cluster.bootstrap(), &[])?;
        let sums = format!(
            "{} same, {} accepted, {} differ, {} not served",
            counts.same, counts.accepted, counts.differs, counts.not_served
        );
        anyhow::ensure!(
            counts.differs == 0 && counts.same + counts.accepted == CASES,
            "{sums}; all {CASES} must be the same or accepted\n{}",
            counts.lines.join("\n")
        );
        Ok(sums)
    });
}
