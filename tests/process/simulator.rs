//! `cargo acceptance sim`: simulated clusters with faults. Checks that enough seeds pass, that runs are deterministic, and
//! that they reach the rare branches.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::binaries::optimising_cargo;
use sim::corpus;
use sim::coverage::{Coverage, Mark};
use sim::plan::{Constraints, Feature};
use sim::run::run;
use sim::seed_search::{SearchConfig, SeedSearch, search_seeds};

use crate::mutants::{checks, table};
use crate::report::{Report, at_least};

/// Minimum duration for the seed search to count.
const MINUTES_MIN: u64 = 10;
/// Number of parallel runs.
const CORES: usize = 2;
/// Time limit for the corpus tests in CI.
const CI_MAX: Duration = Duration::from_secs(5 * 60);
/// Seeds whose hashes are compared between builds.
const HASHED: std::ops::Range<u64> = 1..13;

/// Runs all checks, the quick ones first. The seed search lasts `minutes`, or else the minimum.
pub fn run_suite(report: &mut Report, minutes: Option<u64>) {
    // A panic in a simulated process is reported as a violation instead.
    std::panic::set_hook(Box::new(|_| {}));
    report.check("sim two runs of a seed", same_hash_twice);
    report.check("sim debug and release", same_hash_in_both_builds);
    report.check("sim corpus", corpus_coverage);
    report.check("sim as in ci", as_in_ci);
    report.check("sim turmoil", turmoil);
    checks::checks(report, table::ALL);
    report.check("sim hunt", || seed_search(minutes.unwrap_or(MINUTES_MIN)));
}

fn same_hash_twice() -> Result<String> {
    for seed in HASHED {
        let limits = Constraints::from_features(Feature::BASE);
        let (one, other) = (run(seed, &limits), run(seed, &limits));
        ensure!(
            one.stats == other.stats,
            "seed {seed}: {:?} and {:?}",
            one.stats,
            other.stats
        );
        ensure!(one.trace == other.trace, "seed {seed}: the stories differ");
    }
    Ok(format!(
        "{} seeds, equal hashes and stories",
        HASHED.end - HASHED.start
    ))
}

fn same_hash_in_both_builds() -> Result<String> {
    let count = HASHED.end - HASHED.start;
    let (first, seeds) = (HASHED.start.to_string(), count.to_string());
    let arguments = [first.as_str(), "--seeds", &seeds, "--features=base", "--hashes"];
    let hashes = |profile: &[&str]| -> Result<Vec<String>> {
        let text = cargo(
            &[
                &["run", "-q"],
                profile,
                &["-p", "sim", "--example", "sim", "--"],
                &arguments,
            ]
            .concat(),
        )?;
        let is_hash = |line: &&str| {
            let parts = line.split_once(' ');
            parts.is_some_and(|(seed, hash)| {
                seed.parse::<u64>().is_ok() && hash.len() == 16 && u64::from_str_radix(hash, 16).is_ok()
            })
        };
        Ok(text.lines().filter(is_hash).map(str::to_owned).collect())
    };
    let (debug, release) = (hashes(&[])?, hashes(&["--release"])?);
    at_least("hashes", release.len() as u64, count)?;
    ensure!(debug == release, "debug {debug:?}, release {release:?}");
    Ok(format!("{} seeds, equal hashes", release.len()))
}

fn corpus_coverage() -> Result<String> {
    let found = search_seeds(&SearchConfig {
        first: corpus::SEEDS.start,
        count: corpus::SEEDS.end - corpus::SEEDS.start,
        until: None,
        jobs: CORES,
        limits: Constraints::from_features(Feature::BASE),
    });
    expect_no_failure(&found)?;
    let missing = corpus::missing(&found.coverage);
    ensure!(missing.is_empty(), "never reached: {missing:?}");
    Ok(format!("{} seeds\n{}", found.runs.len(), counts(&found.coverage)))
}

fn counts(marks: &Coverage) -> String {
    let lines = Mark::ALL.iter().map(|mark| {
        let rare = if corpus::NOT_REQUIRED.contains(mark) {
            ", not required"
        } else {
            ""
        };
        format!("{} {}{rare}", mark.name(), marks.count(*mark))
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn seed_search(minutes: u64) -> Result<String> {
    use host::Entropy;
    let duration = Duration::from_secs(minutes * 60);
    let first = host::OsEntropy.below(1 << 32);
    let found = search_seeds(&SearchConfig {
        first,
        count: u64::MAX,
        until: Some(Instant::now() + duration),
        jobs: CORES,
        limits: Constraints::default(),
    });
    expect_no_failure(&found)?;
    found.check_activity().map_err(anyhow::Error::msg)?;
    let output = found.summary().join("\n");
    let ran = at_least("minutes", found.elapsed.as_secs() / 60, MINUTES_MIN);
    ran.map_err(|error| anyhow::anyhow!("{error}\n{output}"))?;
    Ok(format!("from seed {first} on, no violation\n{output}"))
}

/// Times the corpus tests, in the build that `.ci/run` uses.
fn as_in_ci() -> Result<String> {
    cargo(&["test", "-q", "--no-run", "--workspace", "--test", "corpus"])?;
    let started = Instant::now();
    let result = test_output_line("--test corpus", "test result")?;
    ensure!(!result.contains(" 0 passed"), "no test ran");
    let elapsed = started.elapsed();
    let summary = format!("{} s; {result}", elapsed.as_secs());
    ensure!(elapsed <= CI_MAX, "{summary}");
    Ok(summary)
}

/// Runs cargo and returns its output. A failure fails the check.
pub fn cargo(arguments: &[&str]) -> Result<String> {
    let output = optimising_cargo().args(arguments).output()?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "{text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(text)
}

/// Runs some tests and returns the output line that contains `words`.
pub fn test_output_line(tests: &str, words: &str) -> Result<String> {
    let output = cargo(
        &["test", "--workspace"]
            .into_iter()
            .chain(tests.split(' '))
            .collect::<Vec<_>>(),
    )?;
    output
        .lines()
        .find(|line| line.contains(words))
        .map(str::to_owned)
        .context(output)
}

pub fn expect_no_failure(found: &SeedSearch) -> Result<()> {
    let failures: Vec<String> = found.failures.iter().map(ToString::to_string).collect();
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// Runs the tests of the real quorum on a simulated network.
fn turmoil() -> Result<String> {
    let text = cargo(&["test", "--workspace", "--test", "turmoil"])?;
    let passed = text
        .lines()
        .find(|line| line.starts_with("test result"))
        .unwrap_or_default();
    ensure!(!passed.contains(" 0 passed"), "no test ran");
    Ok(passed.to_owned())
}
