//! Runs a plan, and shrinks a failing one.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use crate::coverage::Coverage;
use crate::plan::{Constraints, Feature, Plan};
use crate::timeline::TimelineEntry;
use crate::watch::log_lines;
use crate::world::{RunStats, Violation, World};

/// The result of a run.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// A description of the plan.
    pub plan: String,
    /// The number of faults in the plan.
    pub faults: usize,
    /// The duration of the safety phase.
    pub safety: Duration,
    pub stats: RunStats,
    pub violation: Option<Violation>,
    /// Rare branches that were reached.
    pub coverage: Coverage,
    /// The last lines of the trace.
    pub trace: Vec<String>,
    /// Empty, except after [`run_with_timeline`].
    pub timeline: Vec<TimelineEntry>,
}

/// Number of trace lines kept.
const TRACE_LINES: usize = 60;

/// Runs a seed under the given constraints. A panic counts as a violation, because an assertion in the product failed.
#[must_use]
pub fn run(seed: u64, limits: &Constraints) -> RunOutcome {
    run_with_trace(seed, limits, TRACE_LINES)
}

/// Like [`run`], but keeps this many lines of the trace.
#[must_use]
pub fn run_with_trace(seed: u64, limits: &Constraints, trace_lines: usize) -> RunOutcome {
    run_world(World::new(Plan::generate(seed, limits)), trace_lines)
}

/// Like [`run`], but also records the timeline, which takes more time.
#[must_use]
pub fn run_with_timeline(seed: u64, limits: &Constraints) -> RunOutcome {
    let mut world = World::new(Plan::generate(seed, limits));
    world.start_timeline();
    run_world(world, TRACE_LINES)
}

fn run_world(mut world: World, trace_lines: usize) -> RunOutcome {
    log_lines::start(trace_lines > TRACE_LINES);
    let panicked = catch_unwind(AssertUnwindSafe(|| world.run())).err();
    let violation = match panicked {
        None => world.violation().cloned(),
        Some(cause) => {
            let text = cause.downcast_ref::<String>().cloned();
            let text = text.or_else(|| cause.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            let details = text.unwrap_or_else(|| "no panic message".to_owned());
            Some(Violation {
                at: world.now(),
                property: "a process panicked".to_owned(),
                details,
            })
        }
    };
    RunOutcome {
        plan: world.plan().describe(),
        faults: world.plan().faults.len(),
        safety: world.plan().safety,
        stats: world.stats().clone(),
        violation,
        coverage: world.coverage.clone(),
        trace: world.trace(trace_lines),
        timeline: world.take_timeline(),
    }
}

/// Finds a smaller run that fails like `first`, with fewer faults and a shorter safety phase.
#[must_use]
pub fn shrink(seed: u64, limits: &Constraints, first: &RunOutcome) -> (Constraints, RunOutcome) {
    let kind = |outcome: &RunOutcome| {
        outcome
            .violation
            .as_ref()
            .map(|violation| violation.property.clone())
    };
    let mut best = limits.clone();
    let mut shortest = first.clone();
    let mut kept: Vec<usize> = limits
        .faults
        .clone()
        .unwrap_or_else(|| (0..first.faults).collect());
    let attempt = |limits: &Constraints| {
        let outcome = run(seed, limits);
        (kind(&outcome) == kind(first)).then_some(outcome)
    };
    // Halves first, then one by one.
    let mut size = kept.len().div_ceil(2);
    while size > 0 {
        let mut at = 0;
        while at < kept.len() {
            let end = (at + size).min(kept.len());
            let fewer: Vec<usize> = [&kept[..at], &kept[end..]].concat();
            let limits = Constraints {
                faults: Some(fewer.clone()),
                ..best.clone()
            };
            match attempt(&limits) {
                Some(outcome) => {
                    kept = fewer;
                    best = limits;
                    shortest = outcome;
                }
                None => at = end,
            }
        }
        size /= 2;
    }
    best = Plan::pin(seed, &best);
    for feature in best.clone().features() {
        let mut limits = best.clone();
        limits.without.push(feature);
        if let Some(outcome) = attempt(&limits) {
            best = limits;
            shortest = outcome;
        }
    }
    for tenths in [3, 5, 7, 9] {
        let limits = Constraints {
            safety_max: Some(first.safety * tenths / 10),
            ..best.clone()
        };
        if let Some(outcome) = attempt(&limits) {
            return (limits, outcome);
        }
    }
    (best, shortest)
}

/// Returns the command that replays a seed under the given constraints. It names its features, so a test can keep it.
#[must_use]
pub fn replay_command(seed: u64, limits: &Constraints) -> String {
    let mut command = format!("cargo sim {seed}");
    if let Some(only) = &limits.only {
        command += &format!(" --only {}", list(only.iter().map(|kind| kind.name())));
    }
    if let Some(topology) = limits.topology {
        command += &format!(" --topology {}+{}", topology.controllers, topology.brokers);
    }
    if let Some(faults) = &limits.faults {
        command += &format!(" --faults={}", list(faults));
    }
    if let Some(longest) = limits.safety_max {
        command += &format!(" --safety-ms {}", longest.as_millis());
    }
    if !limits.script.is_empty() {
        command += &format!(" --script {}", list(&limits.script));
    }
    if limits.order > 0 {
        command += &format!(" --order {}", limits.order);
    }
    if limits.benign_faults {
        command += " --trouble";
    }
    if !limits.with.is_empty() {
        command += &format!(
            " --with {}",
            list(limits.with.iter().map(|feature| feature.name()))
        );
    }
    let features = list(Plan::pin(seed, limits).features().map(Feature::name));
    let features = if features.is_empty() { "none" } else { &features };
    format!("{command} --features {features}")
}

fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    let texts: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    texts.join(",")
}
