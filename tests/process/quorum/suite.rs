//! `cargo acceptance membership`: adding and removing controllers and brokers, on processes, in the simulated quorum and on
//! Kubernetes.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result};
use harness::tools::conformance;

use super::voters;
use crate::kubernetes;
use crate::mutants::checks;
use crate::reassignments::drains;
use crate::report::Report;
use crate::simulator::test_output_line;

const MUTANTS: [&str; 4] = [
    "two_changes_at_once",
    "silent_newcomer_counted",
    "old_incarnation_votes",
    "reassigned_before_in_sync",
];

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("controllers 1, 3, 5, 3", voters::scale_out_and_in);
    report.check("controllers of an older release", || {
        let dir = std::env::var_os("MILLRACE_ACCEPTANCE_RELEASED");
        voters::static_to_dynamic_quorum(Some(
            dir.context("MILLRACE_ACCEPTANCE_RELEASED is needed: see tests/README.md")?
                .into(),
        ))
    });
    report.check("brokers 3, 5, 3", || drains::scale_out_and_in(300));
    report.check("brokers: kafka-reassign-partitions", drains::with_kafka_tool);
    report.check("brokers: drain interrupted", drains::drain_interrupted);
    report.check("brokers: drain of a dead one", drains::drain_dead_broker);
    report.check("brokers: drain of a coordinator", drains::drain_coordinator);
    report.check("BC-030", voters::removed_stays_out);
    report.check("BC-031", voters::more_listeners);
    report.check("BC-044", drains::duplicate_id);
    report.check("BC-045", || {
        test_output_line("--test it transcripts", " 1 passed")
    });
    report.check("BC-051", voters::renamed);
    report.check("probes", probes);
    report.check("sim voters", || {
        // A `--config` after the subcommand replaces the one that `.ci/cargo` puts before it.
        test_output_line(
            "--config .ci/optimised.toml --config env.TURMOIL_SEEDS='30' --test turmoil seeds_keep -- --nocapture",
            "no law broken",
        )
    });
    checks::checks_by_name(report, &MUTANTS);
    kubernetes::suite::membership(report);
}

fn probes() -> Result<String> {
    conformance::expect_no_difference(&["quorum/", "reassign/"], |counts| counts.same >= 10)
}
