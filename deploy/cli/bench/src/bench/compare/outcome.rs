//! The results of a comparison: what was run and how, a table per scenario, and the worst and best scenario.

use cli_io::terminal::table::{pluralize, table};
use serde_json::{Value, json};

use super::cells::{ClusterSetup, LoadMode, MANY_PARTITIONS, Scenario, SecurityProtocol};
use super::restart;
use super::runs::{MetricComparison, ScenarioRun, ScenarioRuns};
use super::systems::System;
use super::warm_up::WarmUp;
use crate::bench::args::LoadShapeArgs;
use crate::bench::report::{RECORDS_ACKNOWLEDGED, format_number};
use crate::bench::stages::ProduceStages;

/// Measurements of one cluster start.
#[derive(Debug, Clone)]
pub struct StartupSample {
    pub system: System,
    pub setup: ClusterSetup,
    pub seconds: f64,
    /// Total memory of all processes once the cluster was serving.
    pub rss_bytes: Option<u64>,
}

/// All results of a comparison.
#[derive(Debug)]
pub struct Comparison {
    shape: LoadShapeArgs,
    rounds: u8,
    scenarios: Vec<ScenarioResult>,
    /// All starts, in order.
    pub startups: Vec<StartupSample>,
    /// The broker configuration of each system and cluster setup.
    configurations: Vec<(System, ClusterSetup, Vec<String>)>,
}

#[derive(Debug)]
struct ScenarioResult {
    scenario: Scenario,
    load: Vec<String>,
    warm_ups: Vec<WarmUp>,
    runs: ScenarioRuns,
}

impl Comparison {
    /// Creates an empty comparison of these scenarios.
    pub fn new(scenarios: &[Scenario], shape: &LoadShapeArgs, rounds: u8) -> Self {
        let scenarios = scenarios.iter().map(|scenario| ScenarioResult {
            scenario: *scenario,
            load: Vec::new(),
            warm_ups: Vec::new(),
            runs: ScenarioRuns::default(),
        });
        Self {
            shape: shape.clone(),
            rounds,
            scenarios: scenarios.collect(),
            startups: Vec::new(),
            configurations: Vec::new(),
        }
    }

    /// Records a system's broker configuration.
    pub fn record_config(&mut self, system: System, setup: ClusterSetup, lines: Vec<String>) {
        let config = (system, setup, lines);
        if !self.configurations.contains(&config) {
            self.configurations.push(config);
        }
    }

    /// Records a system's warm-up for a scenario.
    pub fn record_warm_up(&mut self, scenario: &Scenario, warm_up: WarmUp) {
        if let Some(outcome) = self.scenarios.iter_mut().find(|item| item.scenario == *scenario) {
            outcome.warm_ups.push(warm_up);
        }
    }

    /// Records one run of a scenario.
    pub fn record_run(&mut self, scenario: &Scenario, load: Vec<String>, run: ScenarioRun) {
        if let Some(outcome) = self.scenarios.iter_mut().find(|item| item.scenario == *scenario) {
            outcome.load = load;
            outcome.runs.0.push(run);
        }
    }

    /// Drops the scenarios that a failure kept from running. Returns `None` if none is left.
    pub fn into_measured(mut self) -> Option<Self> {
        self.scenarios.retain(|result| !result.runs.0.is_empty());
        if self.scenarios.is_empty() {
            None
        } else {
            Some(self)
        }
    }

    /// Formats the results as text lines.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.configuration_lines();
        lines.extend(self.startup_lines());
        for outcome in &self.scenarios {
            lines.push(String::new());
            lines.extend(outcome.lines());
        }
        lines.push(String::new());
        lines.extend(self.summary());
        lines
    }

    fn configuration_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (system, setup, configuration) in &self.configurations {
            lines.push(format!(
                "{}, {} and {}; broker 1:",
                system.name(),
                pluralize(setup.nodes, "broker"),
                pluralize(setup.nodes, "controller")
            ));
            lines.extend(configuration.iter().map(|line| format!("  {line}")));
        }
        lines.push(format!(
            "{} in rotating order; both systems keep running, and Apache Kafka repeats a cell's load until its figures \
             are steady; before each run dirty pages are flushed, then {} s of warm-up precede {} s of \
             measurement",
            pluralize(self.rounds, "round"),
            self.shape.warm_up,
            self.shape.seconds
        ));
        lines.push(String::new());
        lines
    }

    fn startup_lines(&self) -> Vec<String> {
        let row = |start: &StartupSample| {
            let memory = start.rss_bytes.map_or_else(
                || "-".to_owned(),
                |bytes| format_number(bytes as f64 / f64::from(1 << 20)),
            );
            vec![
                match start.setup.protocol {
                    SecurityProtocol::Plaintext => start.system.name().to_owned(),
                    SecurityProtocol::Tls => format!("{}, TLS", start.system.name()),
                },
                start.setup.nodes.to_string(),
                format_number(start.seconds),
                memory,
            ]
        };
        let rows: Vec<_> = self.startups.iter().map(row).collect();
        table(
            &[
                "start of",
                "brokers",
                "seconds to serving",
                "MiB of all processes",
            ],
            &rows,
        )
    }

    fn summary(&self) -> Vec<String> {
        let mut ranked: Vec<_> = self
            .scenarios
            .iter()
            .filter_map(ScenarioResult::headline)
            .collect();
        ranked.sort_by(|(.., item), (.., other)| item.total_cmp(other));
        let line = |what: &str, (scenario, measurement, ratio): &(&str, &str, f64)| {
            format!(
                "{what} cell: {scenario}, {measurement} {} times better",
                format_number(*ratio)
            )
        };
        match ranked.as_slice() {
            [] => Vec::new(),
            [only] => vec![line("only", only)],
            [worst, .., best] => vec![line("worst", worst), line("best", best)],
        }
    }

    /// Formats the results as JSON.
    pub fn json(&self) -> Value {
        let scenarios = self.scenarios.iter().map(|outcome| {
            let measurements: Vec<Value> = outcome
                .runs
                .comparisons()
                .iter()
                .map(MetricComparison::json)
                .collect();
            let stages = outcome.runs.stages().as_ref().map(ProduceStages::json);
            let warm_ups: Vec<Value> = outcome.warm_ups.iter().map(WarmUp::json).collect();
            json!({
                "cell": outcome.scenario.name,
                "load": outcome.load,
                "warm_up": warm_ups,
                "figures": measurements,
                "stages": stages,
            })
        });
        let starts = self.startups.iter().map(|start| {
            json!({
                "system": start.system.name(),
                "brokers": start.setup.nodes,
                "tls": start.setup.protocol == SecurityProtocol::Tls,
                "seconds": start.seconds,
                "rss_bytes": start.rss_bytes,
            })
        });
        let configurations = self.configurations.iter().map(|(system, setup, lines)| {
            let tls = setup.protocol == SecurityProtocol::Tls;
            json!({ "system": system.name(), "brokers": setup.nodes, "tls": tls, "configuration": lines })
        });
        json!({
            "cells": scenarios.collect::<Vec<_>>(),
            "starts": starts.collect::<Vec<_>>(),
            "configurations": configurations.collect::<Vec<_>>(),
            "summary": self.summary(),
        })
    }
}

impl ScenarioResult {
    fn lines(&self) -> Vec<String> {
        let brokers = pluralize(self.scenario.setup.nodes, "broker");
        let name = self.scenario.name;
        let partitions = self.scenario.partitions();
        let title = match self.scenario.mode {
            LoadMode::Restart => format!("{name}: {brokers}"),
            LoadMode::Idle => {
                format!("{name}: {partitions} partitions beside {MANY_PARTITIONS} idle ones, {brokers}")
            }
            _ => format!("{name}: {partitions} partitions, {brokers}"),
        };
        let rows: Vec<Vec<String>> = self
            .runs
            .comparisons()
            .iter()
            .map(MetricComparison::row)
            .collect();
        let stages = self
            .runs
            .stages()
            .map(|stages| stages.lines())
            .unwrap_or_default();
        let body = [
            self.load.clone(),
            self.warm_ups.iter().flat_map(WarmUp::lines).collect(),
            table(&MetricComparison::HEADING, &rows),
            stages,
        ]
        .concat();
        let body = body.iter().map(|line| format!("  {line}"));
        std::iter::once(title).chain(body).collect()
    }

    /// Returns the scenario name, the measurement that ranks it, and Millrace's speedup.
    fn headline(&self) -> Option<(&'static str, &'static str, f64)> {
        let metric = match self.scenario.mode {
            LoadMode::Full
            | LoadMode::Large
            | LoadMode::Sustained
            | LoadMode::Compressed(_)
            | LoadMode::FanOut
            | LoadMode::Producers
            | LoadMode::Wide
            | LoadMode::Java => RECORDS_ACKNOWLEDGED,
            LoadMode::Half | LoadMode::Calm | LoadMode::Quiet | LoadMode::Idle | LoadMode::Trickle => {
                "end to end p99 ms"
            }
            LoadMode::Small | LoadMode::Backlog => "ack p99 ms, from due",
            LoadMode::Restart => restart::CLEAN_RESTART_METRIC,
        };
        let compared = self
            .runs
            .comparisons()
            .into_iter()
            .find(|item| item.name == metric)?;
        Some((self.scenario.name, metric, compared.speedup()?))
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches as _};

    use super::*;
    use crate::bench::args::BenchArgs;
    use crate::bench::compare::cells::SCENARIOS;
    use crate::bench::report::Better;

    fn two_scenarios() -> Comparison {
        let matches = BenchArgs::augment_args(clap::Command::new("bench")).get_matches_from(["bench"]);
        let args = BenchArgs::from_arg_matches(&matches).unwrap();
        Comparison::new(&SCENARIOS[..2], &args.run.load.shape, 1)
    }

    #[test]
    fn only_the_scenarios_that_ran_are_reported() {
        assert!(two_scenarios().into_measured().is_none());

        let mut comparison = two_scenarios();
        comparison.scenarios[0].runs =
            ScenarioRuns::from_values(RECORDS_ACKNOWLEDGED, Better::Higher, [&[1.0], &[3.0], &[]]);
        let report = comparison.into_measured().unwrap().lines().join("\n");

        assert!(report.contains("rf1-100b-full: 12 partitions"), "{report}");
        assert!(!report.contains("rf1-100b-half"), "{report}");
    }

    #[test]
    fn summary_names_the_worst_and_best_scenario() {
        let mut comparison = two_scenarios();
        comparison.scenarios[0].runs = ScenarioRuns::from_values(
            "records/s acknowledged",
            Better::Higher,
            [&[100.0], &[300.0], &[]],
        );
        comparison.scenarios[1].runs =
            ScenarioRuns::from_values("end to end p99 ms", Better::Lower, [&[5.0], &[10.0], &[]]);
        assert_eq!(
            comparison.summary(),
            [
                "worst cell: rf1-100b-half, end to end p99 ms 0.50 times better",
                "best cell: rf1-100b-full, records/s acknowledged 3.00 times better"
            ]
        );
    }
}
