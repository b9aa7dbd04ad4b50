//! The controllers' store: openraft's test suite, SIGKILL during writes, and corrupted tails. An acknowledged entry is
//! never lost, and no store starts with a hole or behind its sync checkpoint.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::binaries::optimising_cargo;
use harness::cluster::{Cluster, controller};
use harness::quorum::{active, status};
use harness::raw::{Connection, NewTopic, code};
use harness::wait;

use super::faults::wait_for_convergence;
use super::voters::wait_for_voters;
use crate::report::{Report, at_least};

/// Number of times that the sole controller is killed while it writes.
const KILLS: u32 = 200;

/// Number of times that a store's tail is corrupted.
const DAMAGES: u32 = 100;

/// Runs the store checks.
pub fn checks(report: &mut Report) {
    report.check("store suite", suite);
    report.check("store kill -9", kills);
    report.check("store damaged tails", corrupted_tails);
}

/// Runs workspace tests and returns the number that passed.
pub fn cargo_tests(arguments: &[&str]) -> Result<u64> {
    let mut command = optimising_cargo();
    command.args(["test", "--workspace"]).args(arguments);
    let output = command.output()?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    ensure!(
        output.status.success(),
        "cargo test {arguments:?}:\n{text}{stderr}"
    );
    let passed = text
        .lines()
        .filter_map(|line| line.strip_prefix("test result: ok. "));
    Ok(passed
        .filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok())
        .sum())
}

fn suite() -> Result<String> {
    let suites = at_least("suites", cargo_tests(&["--lib", "openraft_suite"])?, 2)?;
    let all = ["--lib", "--test", "process", "quorum"];
    let tests = at_least("tests", cargo_tests(&all)?, 24)?;
    Ok(format!(
        "openraft's suite on {suites} stores, {tests} tests of store and quorum"
    ))
}

/// Returns a number that varies by round but is the same in every run.
fn pseudo_random(round: u32, max: u64) -> u64 {
    let mixed = (u64::from(round) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)) % max
}

/// Creates topics as fast as possible until stopped, and returns the acknowledged names.
fn create_until(stop: &AtomicBool, address: &str, round: u32) -> Vec<String> {
    let mut created = Vec::new();
    let Ok(mut connection) = Connection::open(address) else {
        return created;
    };
    let _ = connection.set_timeout(Duration::from_secs(2));
    while !stop.load(Ordering::Relaxed) {
        let name = format!("store-{round}-{}", created.len());
        match connection.create_topics(&[NewTopic::new(&name, 1, 1)]) {
            Ok(response) if response.first().is_some_and(|(_, error, _)| *error == code::NONE) => {
                created.push(name)
            }
            _ => break,
        }
    }
    created
}

/// Fails unless the controllers know every one of `names`.
fn all_exist(address: &str, names: &[String]) -> Result<()> {
    for some in names.chunks(100) {
        let topics: Vec<NewTopic> = some.iter().map(|name| NewTopic::new(name, 1, 1)).collect();
        let responses = wait::until("the controller answers", Duration::from_secs(30), || {
            let mut connection = Connection::open(address)?;
            let responses = connection.create_topics(&topics)?;
            let known = responses
                .iter()
                .all(|(_, error, _)| [code::NONE, code::TOPIC_ALREADY_EXISTS].contains(error));
            ensure!(known && responses.len() == topics.len(), "{responses:?}");
            Ok(responses)
        })?;
        let lost: Vec<_> = responses
            .iter()
            .filter(|(_, error, _)| *error == code::NONE)
            .collect();
        ensure!(lost.is_empty(), "acknowledged, and gone after SIGKILL: {lost:?}");
    }
    Ok(())
}

fn kills() -> Result<String> {
    let mut cluster = Cluster::builder().start()?;
    let address = cluster.bootstrap();
    let mut acknowledged = Vec::new();
    for round in 0..KILLS {
        let stop = Arc::new(AtomicBool::new(false));
        let (ended, at) = (Arc::clone(&stop), address.clone());
        let writer = std::thread::spawn(move || create_until(&ended, &at, round));
        wait::sleep(Duration::from_millis(50 + pseudo_random(round, 350)));
        cluster.kill(controller(1))?;
        stop.store(true, Ordering::Relaxed);
        let created = writer
            .join()
            .map_err(|_| anyhow::anyhow!("the writer panicked"))?;
        cluster.start(controller(1))?;
        active(&cluster)?;
        all_exist(&address, &created)?;
        acknowledged.extend(created);
    }
    all_exist(&address, &acknowledged)?;
    at_least("topics acknowledged", acknowledged.len() as u64, u64::from(KILLS))?;
    Ok(format!(
        "{KILLS} rounds, {} changes acknowledged, none lost",
        acknowledged.len()
    ))
}

/// The file of the store that was written last.
fn newest(dir: &Path) -> Result<PathBuf> {
    let mut found: Vec<(std::time::SystemTime, PathBuf)> = Vec::new();
    let mut dirs = vec![dir.to_path_buf()];
    while let Some(dir) = dirs.pop() {
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                dirs.push(entry.path());
            } else if entry.file_name() == "db" {
                found.push((entry.metadata()?.modified()?, entry.path()));
            }
        }
    }
    Ok(found
        .into_iter()
        .max()
        .context("a store below the data directory")?
        .1)
}

/// Truncates, zeroes or overwrites up to 9 KB at the end of what the file holds.
fn corrupt_tail(file: &Path, round: u32) -> Result<&'static str> {
    let mut bytes = std::fs::read(file)?;
    let end = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1);
    let from = end.saturating_sub(1 + usize::try_from(pseudo_random(round, 9 << 10))?);
    let kind = match round % 3 {
        0 => {
            bytes.truncate(from);
            "cut"
        }
        1 => {
            bytes[from..end].fill(0);
            "zeroed"
        }
        _ => {
            bytes[from..end]
                .iter_mut()
                .zip(0_u32..)
                .for_each(|(byte, n)| *byte ^= (pseudo_random(n, 255) + 1) as u8);
            "garbage"
        }
    };
    std::fs::write(file, bytes)?;
    Ok(kind)
}

/// Corrupts the tail of one of three controllers. It must recover everything, or fail to start with a clear error.
fn corrupted_tails() -> Result<String> {
    let mut cluster = Cluster::builder().controllers(3).brokers(1).start()?;
    cluster.expect_in_logs("damaged");
    let address = cluster.bootstrap();
    let started = Instant::now();
    let (mut healed, mut all) = (0_u32, Vec::new());
    for round in 0..DAMAGES {
        let stop = AtomicBool::new(false);
        let names = std::thread::scope(|scope| {
            let writer = scope.spawn(|| create_until(&stop, &address, 10_000 + round));
            wait::sleep(Duration::from_millis(100));
            stop.store(true, Ordering::Relaxed);
            writer.join().map_err(|_| anyhow::anyhow!("the writer panicked"))
        })?;
        wait_for_convergence(&cluster, Duration::from_secs(20))?;
        let id = controller(1 + round % 3);
        cluster.kill(id)?;
        let before = status(&cluster.address(active(&cluster)?)?)?.committed_end;
        let kind = corrupt_tail(&newest(&cluster.data_dir(id)?)?, round)?;
        cluster.start(id)?;
        wait_for_convergence(&cluster, Duration::from_secs(30))
            .with_context(|| format!("round {round}, {kind}"))?;
        // A converged controller may still be a few no-ops behind.
        wait::until("it has everything again", Duration::from_secs(30), || {
            let after = status(&cluster.address(id)?)?.applied_end;
            ensure!(
                after >= before,
                "round {round}, {kind}: controller {id} ends at {after}, below {before}"
            );
            Ok(())
        })?;
        // A controller that has lost entries rejoins as a learner, so the next kill would leave no majority.
        wait_for_voters(&cluster, 1..=3)?;
        healed += 1;
        all.extend(names);
    }
    all_exist(&address, &all)?;
    at_least("changes acknowledged", all.len() as u64, u64::from(DAMAGES))?;
    let minutes = started.elapsed().as_secs_f64() / 60.0;
    Ok(format!(
        "{healed} damages, {} changes acknowledged, none lost, {minutes:.1} minutes",
        all.len()
    ))
}
