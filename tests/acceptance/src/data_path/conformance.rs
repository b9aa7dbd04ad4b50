//! The wire probes against three controllers and three brokers.

use interop::conformance::{check, cluster};

use crate::report::Report;

/// Minimum number of matching cases. Fewer means that some were not run.
const SAME_MIN: usize = 190;

/// Runs the conformance check.
pub fn checks(report: &mut Report) {
    report.check("conformance", || {
        let cluster = cluster()?.start()?;
        let counts = check(&cluster.bootstrap(), &[])?;
        let sums = format!(
            "{} same, {} accepted, {} differ, {} not served",
            counts.same, counts.accepted, counts.differs, counts.not_served
        );
        let output: Vec<&str> = counts
            .lines
            .iter()
            .map(String::as_str)
            .filter(|l| !l.starts_with("not served"))
            .collect();
        anyhow::ensure!(counts.differs == 0, "{sums}\n{}", output.join("\n"));
        anyhow::ensure!(
            counts.same >= SAME_MIN,
            "{sums}; at least {SAME_MIN} must be the same"
        );
        Ok(sums)
    });
}
