//! What a comparison comes to: what was run and how, each cell as a table, and the worst and the best of them.

use serde_json::{Value, json};

use super::cells::{Cell, Drive, PARTITIONS, Protocol, Setup};
use super::restart;
use super::runs::{Compared, Run, Runs};
use super::systems::System;
use crate::commands::bench::args::ShapeArgs;
use crate::commands::bench::report::number;
use crate::commands::bench::stages::Stages;
use crate::terminal::table::{counted, table};

/// One start of a cluster.
#[derive(Debug, Clone)]
pub struct Start {
    /// Whose.
    pub system: System,
    /// Of which cluster.
    pub setup: Setup,
    /// How long it took.
    pub seconds: f64,
    /// Memory of all its processes together, when it served.
    pub rss_bytes: Option<u64>,
}

/// Everything that was measured.
#[derive(Debug)]
pub struct Comparison {
    shape: ShapeArgs,
    rounds: u8,
    cells: Vec<CellOutcome>,
    /// All starts, in order.
    pub starts: Vec<Start>,
    /// What each system's broker was told, by cluster.
    configurations: Vec<(System, Setup, Vec<String>)>,
}

#[derive(Debug)]
struct CellOutcome {
    cell: Cell,
    load: Vec<String>,
    runs: Runs,
}

impl Comparison {
    /// Of these cells; nothing is measured yet.
    pub fn new(cells: &[Cell], shape: &ShapeArgs, rounds: u8) -> Self {
        let cells = cells.iter().map(|cell| CellOutcome {
            cell: *cell,
            load: Vec::new(),
            runs: Runs::default(),
        });
        Self {
            shape: shape.clone(),
            rounds,
            cells: cells.collect(),
            starts: Vec::new(),
            configurations: Vec::new(),
        }
    }

    /// Takes what a system's broker is told.
    pub fn configured(&mut self, system: System, setup: Setup, lines: Vec<String>) {
        let told = (system, setup, lines);
        if !self.configurations.contains(&told) {
            self.configurations.push(told);
        }
    }

    /// Takes a run of this load.
    pub fn add(&mut self, cell: &Cell, load: Vec<String>, run: Run) {
        if let Some(outcome) = self.cells.iter_mut().find(|one| one.cell == *cell) {
            outcome.load = load;
            outcome.runs.0.push(run);
        }
    }

    /// As lines.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.configuration_lines();
        lines.extend(self.start_lines());
        for outcome in &self.cells {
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
                counted(setup.nodes, "broker"),
                counted(setup.nodes, "controller")
            ));
            lines.extend(configuration.iter().map(|line| format!("  {line}")));
        }
        lines.push(format!(
            "{} in changing order, each system alone, on an empty disk and warmed by two loads; before each cell dirty pages are \
             written back, then {} s of its load come before {} s that count",
            counted(self.rounds, "round"),
            self.shape.warm_up,
            self.shape.seconds
        ));
        lines.push(String::new());
        lines
    }

    fn start_lines(&self) -> Vec<String> {
        let row = |start: &Start| {
            let memory = start.rss_bytes.map_or_else(
                || "-".to_owned(),
                |bytes| number(bytes as f64 / f64::from(1 << 20)),
            );
            vec![
                match start.setup.protocol {
                    Protocol::Plain => start.system.name().to_owned(),
                    Protocol::Tls => format!("{}, TLS", start.system.name()),
                },
                start.setup.nodes.to_string(),
                number(start.seconds),
                memory,
            ]
        };
        let rows: Vec<_> = self.starts.iter().map(row).collect();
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
        let mut ranked: Vec<_> = self.cells.iter().filter_map(CellOutcome::headline).collect();
        ranked.sort_by(|(.., one), (.., other)| one.total_cmp(other));
        let line = |what: &str, (cell, figure, ratio): &(&str, &str, f64)| {
            format!("{what} cell: {cell}, {figure} {} times better", number(*ratio))
        };
        match ranked.as_slice() {
            [] => Vec::new(),
            [only] => vec![line("only", only)],
            [worst, .., best] => vec![line("worst", worst), line("best", best)],
        }
    }

    /// As JSON.
    pub fn json(&self) -> Value {
        let cells = self.cells.iter().map(|outcome| {
            let figures: Vec<Value> = outcome.runs.compared().iter().map(Compared::json).collect();
            let stages = outcome.runs.stages().as_ref().map(Stages::json);
            json!({ "cell": outcome.cell.name, "load": outcome.load, "figures": figures, "stages": stages })
        });
        let starts = self.starts.iter().map(|start| {
            json!({
                "system": start.system.name(),
                "brokers": start.setup.nodes,
                "tls": start.setup.protocol == Protocol::Tls,
                "seconds": start.seconds,
                "rss_bytes": start.rss_bytes,
            })
        });
        let configurations = self.configurations.iter().map(|(system, setup, lines)| {
            let tls = setup.protocol == Protocol::Tls;
            json!({ "system": system.name(), "brokers": setup.nodes, "tls": tls, "configuration": lines })
        });
        json!({
            "cells": cells.collect::<Vec<_>>(),
            "starts": starts.collect::<Vec<_>>(),
            "configurations": configurations.collect::<Vec<_>>(),
            "summary": self.summary(),
        })
    }
}

impl CellOutcome {
    fn lines(&self) -> Vec<String> {
        let brokers = counted(self.cell.setup.nodes, "broker");
        let title = match self.cell.drive {
            Drive::Restart => format!("{}: {brokers}", self.cell.name),
            _ => format!("{}: {PARTITIONS} partitions, {brokers}", self.cell.name),
        };
        let rows: Vec<Vec<String>> = self.runs.compared().iter().map(Compared::row).collect();
        let stages = self
            .runs
            .stages()
            .map(|stages| stages.lines())
            .unwrap_or_default();
        let body = [self.load.clone(), table(&Compared::HEADING, &rows), stages].concat();
        let body = body.iter().map(|line| format!("  {line}"));
        std::iter::once(title).chain(body).collect()
    }

    /// The cell, the figure by which it is put in order, and how many times better ours is.
    fn headline(&self) -> Option<(&'static str, &'static str, f64)> {
        let wanted = match self.cell.drive {
            Drive::Full => "records/s acknowledged",
            Drive::Half | Drive::Calm => "end to end p99 ms",
            Drive::Small => "ack p99 ms, from due",
            Drive::Restart => restart::CLEAN,
        };
        let compared = self.runs.compared().into_iter().find(|one| one.name == wanted)?;
        Some((self.cell.name, wanted, compared.times_better()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::bench::compare::cells::CELLS;
    use crate::commands::bench::report::Better;

    #[test]
    fn the_worst_and_the_best_cell_are_named() {
        let shape = <crate::args::Cli as clap::Parser>::parse_from(["millrace", "bench"]);
        let crate::args::Command::Bench(args) = shape.command else {
            panic!("bench is bench")
        };
        let mut comparison = Comparison::new(&CELLS[..2], &args.run.load.shape, 1);
        comparison.cells[0].runs =
            Runs::of_one("records/s acknowledged", Better::More, [&[100.0], &[300.0], &[]]);
        comparison.cells[1].runs = Runs::of_one("end to end p99 ms", Better::Less, [&[5.0], &[10.0], &[]]);
        assert_eq!(
            comparison.summary(),
            [
                "worst cell: rf1-100b-half, end to end p99 ms 0.50 times better",
                "best cell: rf1-100b-full, records/s acknowledged 3.00 times better"
            ]
        );
    }
}
