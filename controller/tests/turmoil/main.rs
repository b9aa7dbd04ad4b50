//! Simulates the real quorum in virtual time: openraft, the store, the transport and the driver task, over turmoil's
//! sockets and in-memory disks. Faults include kills, power losses, lost and slow disks, network partitions and lost
//! messages, while voters join, leave and move.
//!
//! Each run is determined by its seed and has its own process; [`determinism`] lists the sources of nondeterminism.
//! Environment variables: `TURMOIL_SEED` is the first seed, `TURMOIL_SEEDS` the number of seeds, and `TURMOIL_MILLIS`
//! the fault duration of each. `TURMOIL_ONLY=kill,loss` limits the fault kinds, and `TURMOIL_STORY=1` prints the full
//! trace. A violated invariant fails the run and prints the command that reproduces it.
#![allow(clippy::print_stdout, reason = "it reports to a terminal")]

mod clients;
mod determinism;
mod faults;
mod growth;
mod history;
mod invariants;
mod net;
mod node_host;
mod process;
mod simulation;
mod slow_disks;
mod stable_leader;
mod streams;

use std::process::{Command, Stdio};
use std::time::Duration;

use simulation::{Report, run};

/// The number of seeds that every change must pass.
const SEEDS: u64 = 6;
/// The simulated time during which faults are injected.
const FAULT_DURATION: Duration = Duration::from_secs(12);
/// The variable that passes the seed to a child process.
const CHILD_SEED_VAR: &str = "TURMOIL_ALONE";
const MILLIS_VAR: &str = "TURMOIL_MILLIS";
const TRACE_VAR: &str = "TURMOIL_STORY";
/// The prefix of the output line whose numbers are summed.
const TOTALS: &str = "totals ";
/// A shorter run is enough to detect nondeterminism.
const DETERMINISM_FAULT_DURATION: Duration = Duration::from_secs(6);
/// The number of trace lines printed after a violation.
const TRACE_LINES: usize = 80;
/// Frequent trace lines that rarely matter.
const ORDINARY: &[&str] = &[" applies ", " publishes ", " acknowledges ", " refuses"];

fn setting(name: &str) -> Option<u64> {
    let text = host::env_vars().into_iter().find(|(key, _)| key == name)?.1;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name}={text}: a number is expected")),
    )
}

fn only() -> Vec<String> {
    let named = host::env_vars()
        .into_iter()
        .find(|(key, _)| key == "TURMOIL_ONLY");
    let kinds: Vec<String> = named
        .iter()
        .flat_map(|(_, kinds)| kinds.split(',').map(str::to_owned))
        .collect();
    for kind in &kinds {
        assert!(
            faults::KINDS.contains(&kind.as_str()),
            "TURMOIL_ONLY={kind}: allowed are {:?}",
            faults::KINDS
        );
    }
    kinds
}

fn print_report(report: &Report) {
    println!("{report}");
    if setting(TRACE_VAR).is_some() {
        report.trace.iter().for_each(|line| println!("{line}"));
    }
    if report.violations.is_empty() {
        return;
    }
    let is_ordinary = |line: &str| ORDINARY.iter().any(|word| line.contains(word));
    let lines: Vec<_> = report.trace.iter().filter(|line| !is_ordinary(line)).collect();
    for line in lines.iter().skip(lines.len().saturating_sub(TRACE_LINES)) {
        println!("{line}");
    }
    for invariant in &report.violations {
        println!("BROKEN: {invariant}");
    }
    let seed = report.seed;
    let millis = setting(MILLIS_VAR).unwrap_or(u64::try_from(FAULT_DURATION.as_millis()).unwrap());
    println!(
        "again: TURMOIL_SEED={seed} TURMOIL_SEEDS=1 TURMOIL_MILLIS={millis} \
         cargo test -p controller --test turmoil seeds -- --nocapture"
    );
}

/// Runs the seed that this process was started for.
fn run_child(seed: u64) {
    #[cfg(feature = "mutants")]
    if let Some((_, mutant)) = host::env_vars().iter().find(|(key, _)| key == "MILLRACE_MUTANT") {
        assert!(controller::mutants::select(mutant), "there is no mutant {mutant}");
    }
    let fault_duration = setting(MILLIS_VAR).map_or(FAULT_DURATION, Duration::from_millis);
    let report = run(seed, fault_duration, &only());
    print_report(&report);
    println!("{TOTALS}{}", report.totals());
    assert!(report.violations.is_empty(), "seed {seed} violates an invariant");
}

/// Runs a seed in a subprocess and returns its output. tokio's randomness depends on the number of runtimes that a
/// process has created.
fn run_in_subprocess(seed: u64, fault_duration: Duration, trace: bool) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([
        "--exact",
        "seeds_keep_every_invariant",
        "--nocapture",
        "--test-threads=1",
    ]);
    command.env(CHILD_SEED_VAR, seed.to_string());
    command.env(MILLIS_VAR, fault_duration.as_millis().to_string());
    if trace {
        command.env(TRACE_VAR, "1");
    }
    let output = command.stderr(Stdio::inherit()).output().unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{stdout}");
    stdout
}

#[test]
fn seeds_keep_every_invariant() {
    if let Some(seed) = setting(CHILD_SEED_VAR) {
        return run_child(seed);
    }
    let (from, count) = (
        setting("TURMOIL_SEED").unwrap_or(1),
        setting("TURMOIL_SEEDS").unwrap_or(SEEDS),
    );
    let fault_duration = setting(MILLIS_VAR).map_or(FAULT_DURATION, Duration::from_millis);
    let mut sums = [0; 9];
    for seed in from..from + count {
        let stdout = run_in_subprocess(seed, fault_duration, setting(TRACE_VAR).is_some());
        let lines = stdout
            .lines()
            .filter(|line| !line.starts_with(TOTALS) && line.contains("seed "));
        lines.for_each(|line| println!("{line}"));
        let totals = stdout.lines().find_map(|line| line.strip_prefix(TOTALS)).unwrap();
        for (sum, number) in sums.iter_mut().zip(totals.split(' ')) {
            *sum += number.parse::<u64>().unwrap();
        }
    }
    let [
        elections,
        faults,
        acknowledged,
        refused,
        skipped,
        installs,
        changes,
        wipes,
        seconds,
    ] = sums;
    println!(
        "{count} seeds, {seconds} s: {faults} faults, {elections} elections, {acknowledged} batches acknowledged, \
         {refused} commands refused, {skipped} batches skipped, {installs} snapshots installed, {changes} changes of the \
         voters, {wipes} disks lost; no law broken"
    );
    assert!(!only().is_empty() || 3 * count <= elections, "too few elections");
    assert!(5 * count <= faults, "too few faults");
    assert!(100 * count <= acknowledged, "too few batches");
}

#[test]
fn a_seed_gives_the_same_history_twice() {
    let seed = setting("TURMOIL_SEED").unwrap_or(1);
    let twin = || run_in_subprocess(seed, DETERMINISM_FAULT_DURATION, true);
    let (one, other) = (twin(), twin());
    let history = |stdout: &str| -> Vec<String> {
        let lines = stdout.lines().filter(|line| !line.starts_with("test "));
        lines.map(str::to_owned).collect()
    };
    let (one, other) = (history(&one), history(&other));

    let differs = one.iter().zip(&other).position(|(one, other)| one != other);
    if let Some(first_diff) = differs {
        for line in first_diff.saturating_sub(5)..first_diff + 3 {
            println!("{:?}\n{:?}", one.get(line), other.get(line));
        }
    }
    assert!(one.len() > 1_000, "a history of {} lines", one.len());
    assert_eq!(
        (differs, one.len()),
        (None, other.len()),
        "the first line that differs"
    );
}
