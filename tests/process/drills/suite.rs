//! `cargo acceptance drills`: the cost of a lost host compared with Apache Kafka, that benign faults fence no broker, and the
//! report in a browser.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::apache_kafka;
use harness::cluster::Cluster;
use harness::hooks::{partition_hook, run_with_hook, signal_hook};
use harness::local_cluster::LocalCluster;
use serde_json::Value;
use sim::coverage::Mark;
use sim::plan::{Constraints, Feature, Plan};
use sim::seed_search::{SearchConfig, search_seeds};

use super::page::{self, PHASES};
use super::{benign_faults, stock_clients};
use crate::mutants::checks;
use crate::report::{Report, at_least};
use crate::simulator::expect_no_failure;

/// The check that needs root.
pub const ON_PROCESSES: &str = "trouble on processes";

const ROUNDS: usize = 5;
/// Each drill with its number of controllers and brokers.
const DRILLS: [(&str, u32, u32); 11] = [
    ("controller-kill", 3, 3),
    ("broker-kill", 3, 3),
    ("broker-kill --after-failover", 3, 3),
    ("node-loss", 3, 3),
    ("silence", 3, 3),
    ("silence --only broker", 3, 3),
    ("silence --only controller", 3, 3),
    ("broker-term", 3, 3),
    ("roll", 3, 3),
    ("node-loss", 1, 3),
    ("node-loss", 5, 5),
];
const MUTANTS: [&str; 2] = ["fences_on_one_witness", "ignores_busy_controller"];

/// Runs all checks.
pub fn run_suite(report: &mut Report, minutes: Option<u64>) {
    for (drill, controllers, brokers) in DRILLS {
        report.check(&format!("millrace {controllers}+{brokers} {drill}"), || {
            let up = LocalCluster::start(&format!("--controllers {controllers} --brokers {brokers}"))?;
            summarize(&up.run(&command_line(drill, "drill "))?.passed()?, true)
        });
    }
    report.check("millrace 3+3 silence, cut off", || {
        let mut cluster = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .partitionable()
            .start()?;
        summarize(
            &run_with_hook(&mut cluster, &command_line("silence", ""), partition_hook)?.passed()?,
            true,
        )
    });
    for (drill, controllers, brokers) in DRILLS.into_iter().filter(|(drill, ..)| !drill.contains("--only")) {
        report.check(&format!("kafka {controllers}+{brokers} {drill}"), || {
            let nodes = Cluster::builder()
                .apache_kafka()
                .controllers(controllers)
                .brokers(brokers);
            let keys = apache_kafka::extra_settings(brokers).into_iter();
            let mut cluster = keys
                .fold(nodes, |nodes, (key, value)| nodes.set(&key, value))
                .start()?;
            summarize(
                &run_with_hook(&mut cluster, &command_line(drill, ""), signal_hook)?.passed()?,
                false,
            )
        });
    }
    stock_clients::checks(report);
    report.check("report in chromium", page::plots_match_report);
    report.check("trouble in the simulator", simulate_one_hour);
    report.check(ON_PROCESSES, || {
        benign_faults::on_processes(Duration::from_secs(60 * minutes.unwrap_or(10)))
    });
    checks::checks_by_name(report, &MUTANTS);
}

fn command_line(drill: &str, before: &str) -> String {
    format!("{before}{drill} --rounds {ROUNDS} --limit 60 --json")
}

/// Summarizes the median and worst time of each phase. With `has_goal`, the worst round must meet the goal.
fn summarize(report: &Value, has_goal: bool) -> Result<String> {
    let steps = report["steps"].as_array().context("steps")?;
    ensure!(
        steps.last().is_some_and(|step| step["round"] == ROUNDS),
        "not every round was played"
    );
    let seconds = |millis: &Value| Some(millis.as_f64()? / 1000.0);
    let format_phase = |phase: &str| {
        let spread = &report["summary"][phase];
        Some(format!(
            "{phase} {:.2}/{:.2}",
            seconds(&spread["median_ms"])?,
            seconds(&spread["worst_ms"])?
        ))
    };
    let goal = seconds(&report["goal_ms"]).filter(|_| has_goal);
    let output = format!(
        "median/worst s: {}{}\n{} acknowledged, all there once and in order",
        PHASES
            .into_iter()
            .filter_map(format_phase)
            .collect::<Vec<_>>()
            .join(", "),
        goal.map(|goal| format!("; goal for the gap {goal}"))
            .unwrap_or_default(),
        report["records"]["acknowledged"],
    );
    ensure!(goal.is_none() || report["goal_met"] == true, "{output}");
    Ok(output)
}

fn simulate_one_hour() -> Result<String> {
    let limits = Constraints {
        benign_faults: true,
        ..Constraints::from_features(Feature::BASE)
    };
    let found = search_seeds(&SearchConfig {
        first: 1,
        count: 60,
        until: None,
        jobs: 2,
        limits: limits.clone(),
    });
    expect_no_failure(&found)?;
    let (mut time, mut injected) = (Duration::ZERO, std::collections::BTreeMap::<_, u64>::new());
    for plan in found.runs.iter().map(|(seed, _)| Plan::generate(*seed, &limits)) {
        time += plan.safety;
        plan.faults
            .iter()
            .for_each(|fault| *injected.entry(fault.kind.name()).or_default() += 1);
    }
    Ok(format!(
        "{} minutes, no broker that served was given up on evidence; injected {injected:?}\n\
         {} were cut off from the active controller until their session timeout",
        at_least("minutes", time.as_secs() / 60, 60)?,
        found.coverage.count(Mark::IsolatedUntilTimeout),
    ))
}
