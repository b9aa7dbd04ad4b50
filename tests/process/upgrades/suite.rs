//! `cargo acceptance versions`: Apache Kafka's tools on both systems, an upgrade and its rollback, explanations, and a
//! million partitions.
#![cfg(feature = "nightly")]

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use harness::cluster::Cluster;
use harness::tools::conformance;
use sim::corpus;
use sim::plan::{Constraints, FaultKind, Feature};
use sim::seed_search::{SearchConfig, search_seeds};

use super::{all_features, drill, feature_levels, mixed_quorum, private_apis};
use crate::admin_tools::controller_tools;
use crate::cli::{dry_runs, explained};
use crate::configs::dynamic;
use crate::log_dirs::damaged_batches;
use crate::mutants::checks;
use crate::quorum::{faults, history, scale, store};
use crate::replication::{elections, lost_isr};
use crate::report::{Report, at_least};
use crate::simulator::{expect_no_failure, test_output_line};

const PROBES: [&str; 5] = ["features/", "elections/", "configs/", "quorum/", "cluster/"];
const MUTANTS: [&str; 3] = [
    "finalised_past_old_broker",
    "written_below_its_level",
    "unclean_takes_the_first",
];

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    controller_tools::checks(report);
    report.check("probes", probes);
    report.check("upgrade drill, BC-132", || {
        drill::drill(&release("MILLRACE_ACCEPTANCE_RELEASED")?)
    });
    report.check("upgrade with all features", || {
        all_features::upgrade_and_roll_back(&release("MILLRACE_ACCEPTANCE_PREVIOUS")?)
    });
    report.check("private APIs during a roll", || {
        private_apis::upgrade_and_roll_back(&release("MILLRACE_ACCEPTANCE_TAGGED")?)
    });
    report.check("quorum of two releases", || {
        mixed_quorum::upgrade_and_roll_back(&release("MILLRACE_ACCEPTANCE_BASELINE")?)
    });
    report.check("damage during a roll", || {
        damaged_batches::follower_waits_for_the_upgrade_of_its_leader(&release("MILLRACE_ACCEPTANCE_TAGGED")?)
    });
    report.check("explain", explained::situations);
    report.check("history", history::changes_are_attributed);
    report.check("dry runs", dry_runs::effects);
    report.check("scale 100,000", scale::hundred_thousand);
    report.check("scale 1,000,000", scale::million);
    scenarios(report);
    report.check("sim upgrades and unclean elections", simulate_upgrades);
    checks::checks_by_name(report, &MUTANTS);
}

/// Returns the folder of programs that a variable names.
fn release(variable: &str) -> Result<PathBuf> {
    let dir = std::env::var_os(variable).map(PathBuf::from);
    dir.with_context(|| format!("{variable} is needed: see tests/README.md"))
}

fn probes() -> Result<String> {
    conformance::expect_no_difference(&PROBES, |counts| counts.same >= 50)
}

fn scenarios(report: &mut Report) {
    let nodes = || Cluster::builder().controllers(3).brokers(3);
    report.check("BC-014", lost_isr::last_replica_standing);
    report.check("BC-016, 019, 133, 138, 159", || {
        test_output_line("--test it transcripts", " 1 passed")
    });
    report.check("BC-018", lost_isr::best_log);
    report.check("BC-022", || lost_isr::two_brokers_killed(20));
    report.check("BC-025", || elections::unclean_at_run_time(&mut nodes().start()?));
    report.check("BC-026", || store::snapshots_deleted(2_000));
    report.check("BC-027", || {
        faults::isolated_leader(
            &mut nodes().partitionable().start()?,
            Duration::from_secs(20),
            faults::FAILING_MAX,
        )
    });
    report.check("BC-032", store::huge_requests);
    report.check("BC-034", || {
        let builder = nodes().set("metadata.log.max.record.bytes.between.snapshots", 200_000);
        dynamic::busy_configs(&mut builder.start()?, 40, 12)
    });
    report.check("BC-035, 038", || store::restarts_from_snapshots(10));
    report.check("BC-041", || {
        test_output_line("--test it a_record_of_a_newer_release", " 1 passed")
    });
    report.check("BC-042, 137", store::written_by_a_newer_release);
    report.check("BC-053", dynamic::static_and_dynamic_config);
    report.check("BC-133 on processes", feature_levels::upgrade_and_downgrade);
    report.check("BC-161", || {
        store::store_stays_small(&store::Churn {
            changes: 50_000,
            change_size_bytes: 1_000,
            topics: 5_000,
            quiet_period: Duration::ZERO,
        })
    });
}

/// Each rare branch of upgrades and unclean elections must be reached often.
fn simulate_upgrades() -> Result<String> {
    let count = 200;
    let limits = Constraints {
        only: Some(vec![
            FaultKind::Upgrade,
            FaultKind::LoseIsr,
            FaultKind::TransferLeadership,
        ]),
        ..Constraints::from_features(Feature::BASE)
    };
    let found = search_seeds(&SearchConfig {
        first: 1,
        count,
        until: None,
        jobs: 2,
        limits,
    });
    expect_no_failure(&found)?;
    let reached = corpus::VERSION_MARKS.iter().map(|mark| {
        Ok(format!(
            "{} {}",
            mark.name(),
            at_least(mark.name(), found.coverage.count(*mark), 40)?
        ))
    });
    Ok(format!(
        "{count} seeds: {}",
        reached.collect::<Result<Vec<_>>>()?.join(", ")
    ))
}
