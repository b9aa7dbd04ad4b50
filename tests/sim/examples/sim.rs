//! `cargo sim`: runs seeds, and prints the shortest trace of a failure and the command that replays it.
#![allow(clippy::print_stdout, reason = "it talks to a terminal")]

use std::ops::ControlFlow;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use sim::coverage::Mark;
use sim::plan::{Constraints, Extension, FaultKind, Topology};
use sim::run::{RunOutcome, replay_command, run, run_with_trace, shrink};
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
    /// Inject only these kinds of fault, by name.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Controllers and brokers, as in `3+5`.
    #[arg(long)]
    topology: Option<String>,
    /// Keep only the faults at these indexes of the plan. An empty list keeps none.
    #[arg(long, value_delimiter = ',')]
    faults: Option<Vec<String>>,
    /// Maximum duration of the safety phase, in milliseconds.
    #[arg(long)]
    safety_ms: Option<u64>,
    /// Leave out these later extensions of the plan, so that a seed behaves as it did before they were added.
    #[arg(long, value_delimiter = ',')]
    without: Vec<String>,
    /// Run a minute of benign faults in which no host is lost and no running broker may be fenced.
    #[arg(long)]
    trouble: bool,
    /// Give every run tiered topics.
    #[arg(long)]
    tiered: bool,
    /// Give every run diskless topics.
    #[arg(long)]
    diskless: bool,
    /// Give every run a mirror.
    #[arg(long)]
    mirror: bool,
    /// Give every run a mirror of a compacted topic.
    #[arg(long)]
    compacted_mirror: bool,
    /// Give every run a balancer, and four to six brokers.
    #[arg(long)]
    balancer: bool,
    /// Enable this mutant. Needs a build with the feature `mutants`.
    #[arg(long)]
    mutant: Option<String>,
    /// Stop a search at the first failing seed.
    #[arg(long)]
    fail_fast: bool,
    /// Report a failure in one line, without shrinking it.
    #[arg(long)]
    brief: bool,
    /// Print the trace of a passing run too.
    #[arg(long)]
    story: bool,
    /// Print the whole trace of a single seed first.
    #[arg(long)]
    full_trace: bool,
}

fn parse_limits(arguments: &Arguments) -> Result<Constraints, String> {
    let mut limits = Constraints::default();
    if !arguments.only.is_empty() {
        let kinds = arguments.only.iter().map(|name| {
            let names: Vec<&str> = FaultKind::ALL.iter().map(|kind| kind.name()).collect();
            FaultKind::from_name(name)
                .ok_or_else(|| format!("no fault {name}; there are {}", names.join(", ")))
        });
        limits.only = Some(kinds.collect::<Result<_, _>>()?);
    }
    if let Some(text) = &arguments.topology {
        let invalid = || format!("{text} is no topology: 3+5 is 3 controllers and 5 brokers");
        let (controllers, brokers) = text.split_once('+').ok_or_else(invalid)?;
        let controllers: usize = controllers.parse().map_err(|_| invalid())?;
        let brokers: usize = brokers.parse().map_err(|_| invalid())?;
        if !(1..=5).contains(&controllers) || !(1..=7).contains(&brokers) {
            return Err("1 to 5 controllers and 1 to 7 brokers".to_owned());
        }
        limits.topology = Some(Topology { controllers, brokers });
    }
    if let Some(indexes) = &arguments.faults {
        let indexes = indexes
            .iter()
            .filter(|index| !index.is_empty())
            .map(|index| index.parse());
        limits.faults = Some(
            indexes
                .collect::<Result<_, _>>()
                .map_err(|_| "faults are numbers".to_owned())?,
        );
    }
    limits.tiered = arguments.tiered;
    limits.diskless = arguments.diskless;
    limits.mirror = arguments.mirror;
    limits.compacted_mirror = arguments.compacted_mirror;
    limits.balancer = arguments.balancer;
    limits.benign_faults = arguments.trouble;
    limits.safety_max = arguments.safety_ms.map(Duration::from_millis);
    let extras = arguments.without.iter().map(|name| {
        let names: Vec<&str> = Extension::ALL.iter().map(|extra| extra.name()).collect();
        Extension::from_name(name)
            .ok_or_else(|| format!("{name} cannot be left out; {} can", names.join(", ")))
    });
    limits.without = extras.collect::<Result<_, _>>()?;
    Ok(limits)
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let limits = match parse_limits(&arguments) {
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
    if results.failures.is_empty() {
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
