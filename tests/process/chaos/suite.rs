//! `cargo acceptance clients`: no common client loses a record without being told. Six clients produce idempotently, run
//! transactions and consume in a group, all at the same time on one cluster, and each gets its own verdict.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use host::{Entropy as _, OsEntropy};

use super::expiry;
use super::faults::{self, FaultRun};
use super::worker::Client;
use crate::report::Report;

const MINUTES: u64 = 10;

/// Runs all checks. Without a seed, it takes a fresh one.
pub fn run_suite(report: &mut Report, minutes: Option<u64>, seed: Option<u64>) {
    let seed = seed.unwrap_or_else(|| OsEntropy.below(1_000_000_000));
    let minutes = minutes.unwrap_or(MINUTES);
    if let Some(run) = run_selected(report, "faults", seed, |clients| {
        FaultRun::run(clients, minutes, seed)
    }) {
        report.setup("faults: nodes", || {
            ensure!(run.node_failures.is_empty(), "{}", run.node_failures.join("\n"));
            Ok(((), "no node panicked or exited by itself".to_owned()))
        });
        check_each(report, "faults", &run.verdicts, |verdict| run.check(verdict));
    }
    let group = "beyond the promise";
    if let Some(verdicts) = run_selected(report, group, seed, |clients| {
        faults::run_beyond_promise(clients, seed)
    }) {
        check_each(report, group, &verdicts, faults::check_loss);
    }
    if let Some(seen) = run_selected(report, "expiry", seed, |clients| expiry::run(clients, seed)) {
        check_each(report, "expiry", &seen, expiry::check);
    }
}

/// Runs the clients whose checks in this group are selected, if there are any.
fn run_selected<T>(
    report: &mut Report,
    group: &str,
    seed: u64,
    run: impl FnOnce(&[Client]) -> Result<T>,
) -> Option<T> {
    let mut clients = Client::ALL.to_vec();
    clients.retain(|client| report.is_selected(&format!("{group}: {}", client.name())));
    if clients.is_empty() {
        return None;
    }
    report.setup(group, || {
        let outcome = run(&clients).map_err(|error| error.context(format!("seed {seed}")))?;
        Ok((outcome, format!("seed {seed}")))
    })
}

fn check_each<T>(
    report: &mut Report,
    group: &str,
    outcomes: &[(Client, T)],
    check: impl Fn(&T) -> Result<String>,
) {
    for (client, outcome) in outcomes {
        report.check(&format!("{group}: {}", client.name()), || check(outcome));
    }
}
