//! `cargo sim`: runs seeds, and prints the shortest trace of a failure and the command that replays it.
#![allow(clippy::print_stdout, reason = "it talks to a terminal")]

use std::ops::ControlFlow;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use sim::arguments::PlanArguments;
use sim::coverage::Mark;
use sim::plan::Constraints;
use sim::run::{RunOutcome, replay_command, run, run_with_timeline, run_with_trace, shrink};
use sim::seed_search::{SearchConfig, SeedSearch, search_seeds_with};

/// A search prints its progress after this many seeds.
const PROGRESS_SEEDS: usize = 500;

/// Simulates whole clusters from seeds, injects faults, and checks invariants.
#[derive(Parser)]
struct Arguments {
    /// The first seed. Random if omitted.
    seed: Option<u64>,
    /// Number of consecutive seeds to run.
    #[arg(long)]
    seeds: Option<u64>,
    /// Run seeds for this many minutes.
    #[arg(long)]
    minutes: Option<u64>,
    /// Number of parallel runs.
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Print the hash of every run.
    #[arg(long)]
    hashes: bool,
    #[command(flatten)]
    plan: PlanArguments,
    /// Enable this mutant. Needs a build with the feature `mutants`.
    #[arg(long)]
    mutant: Option<String>,
    /// Stop a search at the first failing seed.
    #[arg(long)]
    fail_fast: bool,
    /// Also fail if a search reaches the rare branches too seldom. Use it with all faults and at least 1,000 seeds.
    #[arg(long)]
    check_coverage: bool,
    /// Report a failure in one line, without shrinking it.
    #[arg(long)]
    brief: bool,
    /// Print the trace of a passing run too.
    #[arg(long)]
    story: bool,
    /// Print the whole trace of a single seed first.
    #[arg(long)]
    full_trace: bool,
    /// Print the timeline of a single seed, in which the regression tests look for their situations.
    #[arg(long)]
    timeline: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let limits = match arguments.plan.constraints() {
        Ok(limits) => limits,
        Err(reason) => {
            println!("{reason}");
            return ExitCode::from(2);
        }
    };
    if let Some(mutant) = &arguments.mutant
        && !sim::mutants::select(mutant)
    {
        println!("no mutant {mutant} in this build: it needs --features mutants");
        return ExitCode::from(2);
    }
    if !arguments.full_trace {
        // Panic messages are printed with the trace.
        std::panic::set_hook(Box::new(|_| {}));
    }
    let first = arguments.seed.unwrap_or_else(random_seed);
    let count = arguments
        .seeds
        .or((arguments.minutes.is_none()).then_some(1))
        .unwrap_or(u64::MAX);
    let until = arguments
        .minutes
        .map(|minutes| Instant::now() + Duration::from_secs(minutes * 60));
    let config = SearchConfig {
        first,
        count,
        until,
        jobs: arguments.jobs,
        limits,
    };
    if count == 1 {
        return run_single(&config, &arguments);
    }
    println!("seeds from {first} on");
    let results = search(&config, arguments.fail_fast);
    if arguments.hashes {
        let lines = results.runs.iter();
        lines.for_each(|(seed, stats)| println!("{seed} {:016x}", stats.hash));
    }
    print_summary(&results);
    println!(
        "{} of {} seeds failed",
        results.failures.len(),
        results.runs.len()
    );
    results.failures.iter().for_each(|failure| println!("{failure}"));
    let mut passed = results.failures.is_empty();
    if arguments.check_coverage {
        for shortfall in results.marks_below_min_rate() {
            println!("{shortfall}");
            passed = false;
        }
    }
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Prints each failing seed when it is found, and the progress of a long search.
fn search(config: &SearchConfig, fail_fast: bool) -> SeedSearch {
    let run_seed = |seed| {
        let outcome = run(seed, &config.limits);
        if outcome.violation.is_some() {
            println!("seed {seed} failed");
        }
        outcome
    };
    search_seeds_with(config, run_seed, |results| {
        if results.runs.len().is_multiple_of(PROGRESS_SEEDS) {
            println!(
                "{} seeds done, {} failed",
                results.runs.len(),
                results.failures.len()
            );
        }
        if fail_fast && !results.failures.is_empty() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })
}

fn run_single(config: &SearchConfig, arguments: &Arguments) -> ExitCode {
    if arguments.full_trace {
        let trace = run_with_trace(config.first, &config.limits, usize::MAX).trace;
        trace.iter().for_each(|line| println!("{line}"));
    }
    if arguments.timeline {
        let timeline = run_with_timeline(config.first, &config.limits).timeline;
        timeline.iter().for_each(|entry| println!("{entry}"));
    }
    let outcome = run(config.first, &config.limits);
    if outcome.violation.is_some() {
        report_failure(config.first, &config.limits, &outcome, arguments);
        return ExitCode::FAILURE;
    }
    println!("{}", outcome.plan);
    if arguments.story {
        outcome.trace.iter().for_each(|line| println!("{line}"));
    }
    let stats = &outcome.stats;
    println!(
        "{} events, {} faults, {} acknowledged records",
        stats.events, stats.faults, stats.acknowledged
    );
    println!("hash {:016x}", stats.hash);
    ExitCode::SUCCESS
}

/// Returns a random seed.
fn random_seed() -> u64 {
    use host::Entropy;
    host::OsEntropy.below(1 << 32)
}

fn report_failure(seed: u64, limits: &Constraints, outcome: &RunOutcome, arguments: &Arguments) {
    if arguments.brief
        && let Some(violation) = &outcome.violation
    {
        return println!(
            "seed {seed} BROKEN: {}: {}",
            violation.property, violation.details
        );
    }
    println!("{}", outcome.plan);
    if let Some(violation) = &outcome.violation {
        println!(
            "  BROKEN at {:.3}s: {}\n  {}",
            violation.at.as_secs_f64(),
            violation.property,
            violation.details
        );
    }
    outcome
        .trace
        .iter()
        .rev()
        .take(25)
        .rev()
        .for_each(|line| println!("{line}"));
    println!("  looking for less that still fails …");
    let (minimum, shortest) = shrink(seed, limits, outcome);
    println!("{}", shortest.plan);
    shortest.trace.iter().for_each(|line| println!("{line}"));
    println!("replay: {}", replay_command(seed, &minimum));
}

fn print_summary(results: &SeedSearch) {
    results.summary().iter().for_each(|line| println!("{line}"));
    for mark in Mark::ALL {
        println!("  {:<24} {}", mark.name(), results.coverage.count(*mark));
    }
}
