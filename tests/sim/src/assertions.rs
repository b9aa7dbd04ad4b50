//! The assertions of the test targets `corpus` and `searches`. Each one takes runs, written as the arguments of `cargo sim`, and
//! what those runs must reach. Every run must pass.
//!
//! A change to the product reorders the events of a seed. If the runs then miss a goal, their plans are repeated with the next
//! orders of events, so that nobody has to look for a new seed.

use std::fmt::Debug;

use clap::Parser;

use crate::arguments::PlanArguments;
use crate::coverage::Mark;
use crate::pattern::Pattern;
use crate::plan::{Constraints, Plan};
use crate::run::{RunOutcome, replay_command, run_with_timeline};

/// A goal that one order in twenty reaches is missed by fewer than 1 % of all commits.
const EXTRA_RUNS_MAX: usize = 100;

#[derive(Parser)]
#[command(no_binary_name = true)]
struct Runs {
    first: u64,
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    #[command(flatten)]
    plan: PlanArguments,
}

/// Asserts that a run has this situation in its timeline.
pub fn assert_reaches(arguments: &str, situation: Pattern) {
    assert_covers(&[arguments], &[situation], |situation, _, outcome| {
        situation.occurs_in(&outcome.timeline)
    });
}

/// Asserts that the runs together reach every mark.
pub fn assert_marks(arguments: &[&str], marks: &[Mark]) {
    assert_covers(arguments, marks, |mark, _, outcome| {
        outcome.coverage.count(*mark) > 0
    });
}

/// Asserts that each goal is reached by some run.
#[allow(clippy::print_stdout, reason = "only tests call it")]
pub fn assert_covers<Goal: Debug>(
    arguments: &[&str],
    goals: &[Goal],
    is_reached: impl Fn(&Goal, &Plan, &RunOutcome) -> bool,
) {
    assert!(!goals.is_empty(), "a test must name what its runs reach");
    let pinned: Vec<_> = arguments.iter().copied().flat_map(parse_runs).collect();
    let mut missing: Vec<&Goal> = goals.iter().collect();
    for index in 0..pinned.len() + EXTRA_RUNS_MAX {
        let (seed, mut limits) = pinned[index % pinned.len()].clone();
        limits.order += (index / pinned.len()) as u64;
        if index >= pinned.len() {
            println!("trying another order: {}", replay_command(seed, &limits));
        }
        let plan = Plan::generate(seed, &limits);
        let outcome = passing_run(seed, &limits);
        missing.retain(|goal| !is_reached(goal, &plan, &outcome));
        if missing.is_empty() && index + 1 >= pinned.len() {
            return;
        }
    }
    panic!("no run has reached {missing:?}; `cargo sim` with --timeline shows what a run does instead");
}

/// Returns the seeds and the constraints that these arguments of `cargo sim` select.
#[must_use]
pub fn parse_runs(arguments: &str) -> Vec<(u64, Constraints)> {
    let runs = Runs::try_parse_from(arguments.split_whitespace()).expect("a test has valid options");
    assert!(
        runs.plan.features.is_some(),
        "{arguments} needs --features, or a new feature could change its plan"
    );
    let limits = runs.plan.constraints().expect("a test has valid values");
    let seeds = runs.first..runs.first + runs.seeds;
    seeds.map(|seed| (seed, limits.clone())).collect()
}

fn passing_run(seed: u64, limits: &Constraints) -> RunOutcome {
    let outcome = run_with_timeline(seed, limits);
    if let Some(violation) = &outcome.violation {
        panic!(
            "{}\n{}\n{}: {}\nreplay: {}",
            outcome.trace.join("\n"),
            outcome.plan,
            violation.property,
            violation.details,
            replay_command(seed, limits)
        );
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{FaultKind, Feature};

    fn plan_of(arguments: &str) -> Plan {
        let (seed, limits) = parse_runs(arguments).remove(0);
        Plan::generate(seed, &limits)
    }

    #[test]
    fn a_replay_command_selects_the_same_run() {
        let scripted = "7 --topology 1+3 --script crash@3000+500/102,rollback@4000+100 --order 4 --with mirror --features base";
        let mut runs = parse_runs(scripted);
        runs.extend(parse_runs("7 --only crash --faults= --trouble --features none"));
        runs.extend((1..20).map(|seed| (seed, Constraints::default())));
        for (seed, limits) in runs {
            let command = replay_command(seed, &limits);
            let replayed = plan_of(command.trim_start_matches("cargo sim"));
            assert_eq!(replayed, Plan::generate(seed, &limits), "{command}");
        }
    }

    /// Every pinned run may have what these lists contain.
    #[test]
    fn a_new_feature_or_kind_of_fault_is_in_no_pinned_run() {
        let without_feature = FaultKind::ALL.iter().filter(|kind| kind.feature().is_none());
        assert_eq!((Feature::BASE.len(), without_feature.count()), (20, 18));
    }

    #[test]
    fn another_order_keeps_the_plan() {
        let plan = |order| plan_of(&format!("7 --features base --order {order}"));
        assert_ne!(plan(1).order_seed(), 7);
        assert_eq!(Plan { order: 0, ..plan(1) }, plan(0));
    }
}
