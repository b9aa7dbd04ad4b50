//! The runs of one cell, and what they come to: medians, the worst, and how many times better ours are.

use serde_json::{Value, json};

use super::systems::System;
use crate::commands::bench::report::{BROKERS_CPU, Better, Figure, number};
use crate::commands::bench::stages::Stages;

/// What a load is put on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Runner {
    /// A cluster.
    System(System),
    /// The least that this machine needs.
    Floor,
}

impl Runner {
    /// What it is called.
    pub const fn name(self) -> &'static str {
        match self {
            Self::System(system) => system.name(),
            Self::Floor => "the floor",
        }
    }
}

/// One cell, once.
#[derive(Debug, Clone)]
pub struct Run {
    runner: Runner,
    figures: Vec<Figure>,
    stages: Option<Stages>,
}

impl Run {
    /// What was measured on whom.
    pub const fn new(runner: Runner, figures: Vec<Figure>, stages: Option<Stages>) -> Run {
        Run {
            runner,
            figures,
            stages,
        }
    }

    /// In a few words, while others go on.
    pub fn brief(&self) -> String {
        let is_short = |name: &str| {
            ["records/s", "p99 ms", "brokers' CPU", "to start"]
                .iter()
                .any(|part| name.contains(part))
        };
        let few = self.figures.iter().filter(|one| is_short(one.name));
        let few: Vec<String> = few
            .map(|one| format!("{} {}", number(one.value), one.name))
            .collect();
        few.join(", ")
    }
}

/// All runs of a cell.
#[derive(Debug, Clone, Default)]
pub struct Runs(pub Vec<Run>);

/// One figure of all of them.
#[derive(Debug, Clone, PartialEq)]
pub struct Compared {
    /// What it is.
    pub name: &'static str,
    better: Better,
    kafka: Vec<f64>,
    millrace: Vec<f64>,
    floor: Vec<f64>,
}

impl Runs {
    /// Every figure that the systems have.
    pub fn compared(&self) -> Vec<Compared> {
        let first = self.0.iter().find(|run| run.runner != Runner::Floor);
        let figures = first.into_iter().flat_map(|run| &run.figures);
        let compared = |figure: &Figure| Compared {
            name: figure.name,
            better: figure.better,
            kafka: self.values(Runner::System(System::Kafka), figure.name),
            millrace: self.values(Runner::System(System::Millrace), figure.name),
            floor: self.values(Runner::Floor, figure.name),
        };
        figures.map(compared).collect()
    }

    fn values(&self, runner: Runner, name: &str) -> Vec<f64> {
        let figures = self
            .0
            .iter()
            .filter(|run| run.runner == runner)
            .flat_map(|run| &run.figures);
        figures
            .filter(|one| one.name == name)
            .map(|one| one.value)
            .collect()
    }

    /// The stages of all runs that have any.
    pub fn stages(&self) -> Option<Stages> {
        let each = self.0.iter().filter_map(|run| run.stages.clone());
        each.reduce(|all, one| all.and(&one))
    }
}

impl Compared {
    /// What stands above [`Compared::row`].
    pub const HEADING: [&str; 6] = [
        "median / worst",
        "Apache Kafka",
        "Millrace",
        "times better",
        "floor",
        "times the floor",
    ];

    /// How many times better our median is than Apache Kafka's; below 1 it is worse.
    pub fn times_better(&self) -> Option<f64> {
        let (ours, theirs) = (median(&self.millrace)?, median(&self.kafka)?);
        let (good, bad) = match self.better {
            Better::More => (ours, theirs),
            Better::Less => (theirs, ours),
        };
        // The client's own cost says how much the figures are worth, not which system is better.
        (!self.name.starts_with("this client") && 0.0 < bad).then_some(good / bad)
    }

    /// How many times the floor's CPU ours is.
    fn times_the_floor(&self) -> Option<f64> {
        let floor = median(&self.floor).filter(|floor| self.name == BROKERS_CPU && 0.0 < *floor)?;
        Some(median(&self.millrace)? / floor)
    }

    fn worst(&self, values: &[f64]) -> Option<f64> {
        values.iter().copied().reduce(match self.better {
            Better::More => f64::min,
            Better::Less => f64::max,
        })
    }

    /// As a row of a table.
    pub fn row(&self) -> Vec<String> {
        let dash = || "-".to_owned();
        let both = |values: &[f64]| {
            let both = median(values).zip(self.worst(values));
            both.map_or_else(dash, |(median, worst)| {
                format!("{} / {}", number(median), number(worst))
            })
        };
        vec![
            self.name.to_owned(),
            both(&self.kafka),
            both(&self.millrace),
            self.times_better().map_or_else(dash, number),
            both(&self.floor),
            self.times_the_floor().map_or_else(dash, number),
        ]
    }

    /// As JSON, with every value.
    pub fn json(&self) -> Value {
        json!({
            "figure": self.name,
            "kafka": self.kafka,
            "millrace": self.millrace,
            "floor": self.floor,
            "times_better": self.times_better(),
            "times_the_floor": self.times_the_floor(),
        })
    }
}

fn median(values: &[f64]) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let upper = sorted.get(sorted.len() / 2)?;
    Some(upper.midpoint(sorted[(sorted.len() - 1) / 2]))
}

#[cfg(test)]
impl Runs {
    /// One figure with these values of Apache Kafka, Millrace and the floor.
    pub fn of_one(name: &'static str, better: Better, values: [&[f64]; 3]) -> Runs {
        let runners = [
            Runner::System(System::Kafka),
            Runner::System(System::Millrace),
            Runner::Floor,
        ];
        let runs = runners.into_iter().zip(values).flat_map(|(runner, values)| {
            values
                .iter()
                .map(move |&value| Run::new(runner, vec![Figure { name, value, better }], None))
        });
        Runs(runs.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(name: &'static str, better: Better, values: [&[f64]; 3]) -> String {
        Runs::of_one(name, better, values).compared()[0].row()[1..].join(" | ")
    }

    #[test]
    fn medians_are_compared_and_the_worst_is_the_least_where_more_is_better() {
        assert_eq!(
            row("records/s", Better::More, [&[1.0, 3.0], &[4.0, 90.0, 2.0], &[]]),
            "2.00 / 1.00 | 4.00 / 2.00 | 2.00 | - | -"
        );
        assert_eq!(
            row(
                BROKERS_CPU,
                Better::Less,
                [&[3.0], &[6.0, 9.0, 5.0], &[4.0, 1.0, 5.0]]
            ),
            "3.00 / 3.00 | 6.00 / 9.00 | 0.50 | 4.00 / 5.00 | 1.50"
        );
    }

    #[test]
    fn the_clients_own_cost_is_shown_and_not_judged() {
        assert_eq!(
            row("this client's CPU", Better::Less, [&[1.0], &[2.0], &[1.0]]),
            "1.00 / 1.00 | 2.00 / 2.00 | - | 1.00 / 1.00 | -"
        );
    }
}
