//! Runs checks, and prints the name, measurement and result of each.
//!
//! Each check states the minimum work that it must have done, and fails if it did less.
#![cfg(feature = "nightly")]

use std::fmt::Display;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use harness::binaries::{programs, with_programs};

use crate::measurement::{self, Measurement};

/// The variable that names a folder with the previous release's programs, built with the same profile as those under test.
const BASELINE: &str = "MILLRACE_ACCEPTANCE_BASELINE";

/// The results of the checks so far.
pub struct Report {
    only: Vec<String>,
    skipped: Vec<String>,
    passed: usize,
    failed: Vec<String>,
    started: Instant,
}

impl Report {
    /// Creates a report that runs only checks whose name starts with one of `only`, or all checks if it is empty.
    pub fn new(only: Vec<String>) -> Report {
        Report {
            only,
            skipped: Vec::new(),
            passed: 0,
            failed: Vec::new(),
            started: Instant::now(),
        }
    }

    /// Leaves out the checks whose name starts with one of `prefixes`.
    pub fn without(mut self, prefixes: Vec<String>) -> Report {
        self.skipped = prefixes;
        self
    }

    fn is_skipped(&self, name: &str) -> bool {
        self.skipped
            .iter()
            .any(|prefix| name.starts_with(prefix.as_str()))
    }

    /// Returns true if the check with this name is selected.
    pub fn is_selected(&self, name: &str) -> bool {
        if self.is_skipped(name) {
            return false;
        }
        self.only.is_empty() || self.only.iter().any(|prefix| name.starts_with(prefix.as_str()))
    }

    /// Returns true if a check with the prefix `group` may be selected, so that callers can skip needless setup.
    pub fn selects_any(&self, group: &str) -> bool {
        if self.is_skipped(group) {
            return false;
        }
        let overlaps = |prefix: &String| prefix.starts_with(group) || group.starts_with(prefix.as_str());
        self.only.is_empty() || self.only.iter().any(overlaps)
    }

    /// Runs one check if it is selected. A failed check prints its error in place of the measurement.
    pub fn check(&mut self, name: &str, run: impl FnOnce() -> Result<String>) {
        if !self.is_selected(name) {
            return;
        }
        let started = Instant::now();
        let (passed, summary) = match catch_panic(run) {
            Ok(summary) => (true, summary),
            Err(error) => (false, format!("{error:#}")),
        };
        self.record(name, &summary, passed, started);
    }

    /// Runs a check that measures times or sizes, and [compares](measurement::compare) them with the previous release's.
    pub fn measure(&mut self, name: &str, run: impl Fn() -> Result<Measurement>) {
        self.check(name, || {
            let baseline = std::env::var_os(BASELINE).map(std::path::PathBuf::from);
            if let Some(dir) = &baseline {
                for program in with_programs(dir, programs)? {
                    ensure!(program.exists(), "{BASELINE} lacks {}", program.display());
                }
            }
            measurement::compare(&run, || {
                let dir = baseline
                    .as_ref()
                    .with_context(|| format!("{BASELINE} is not set"))?;
                with_programs(dir, || catch_panic(&run))
            })
        });
    }

    /// Runs a step that other checks depend on, whether selected or not, and returns its result.
    pub fn setup<T>(&mut self, name: &str, make: impl FnOnce() -> Result<(T, String)>) -> Option<T> {
        let started = Instant::now();
        let created = make();
        match &created {
            Ok((_, summary)) => self.record(name, summary, true, started),
            Err(error) => self.record(name, &format!("{error:#}"), false, started),
        }
        created.ok().map(|(created, _)| created)
    }

    fn record(&mut self, name: &str, summary: &str, passed: bool, started: Instant) {
        let mut lines = summary.lines();
        let verdict = if passed { "held" } else { "NOT HELD" };
        let seconds = started.elapsed().as_secs_f64();
        println!(
            "{name:<44} {verdict:<8} {seconds:>6.1} s  {}",
            lines.next().unwrap_or_default()
        );
        lines.for_each(|line| println!("{:62}{line}", ""));
        if passed {
            self.passed += 1;
        } else {
            self.failed.push(name.to_owned());
        }
    }

    /// Prints the summary and returns true if every check passed.
    pub fn finish(self) -> bool {
        let minutes = self.started.elapsed().as_secs_f64() / 60.0;
        let (passed, failed) = (self.passed, self.failed.len());
        println!("{passed} held, {failed} not held, {minutes:.1} minutes");
        self.failed.iter().for_each(|name| println!("  not held: {name}"));
        for prefix in &self.skipped {
            println!("  skipped: {prefix}…");
        }
        failed == 0 && passed > 0
    }
}

fn catch_panic<T>(run: impl FnOnce() -> Result<T>) -> Result<T> {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map_or("a panic", String::as_str);
        Err(anyhow::anyhow!("{text}"))
    })
}

/// Fails unless `actual` is at least `min`, because a check that did less proves nothing.
pub fn at_least(name: &str, actual: impl Into<u64>, min: u64) -> Result<u64> {
    let actual = actual.into();
    ensure!(actual >= min, "only {actual} {name}, at least {min} are needed");
    Ok(actual)
}

/// Fails unless `actual` is at most `max`.
pub fn at_most<T: PartialOrd + Display>(name: &str, actual: T, max: &T) -> Result<T> {
    ensure!(actual <= *max, "{name}: {actual}, at most {max} is allowed");
    Ok(actual)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_passes_only_if_every_check_does() {
        let mut report = Report::new(Vec::new());
        report.check("one", || Ok("1".to_owned()));
        assert!(report.finish());
        let mut report = Report::new(Vec::new());
        report.check("one", || Ok("1".to_owned()));
        report.check("two", || anyhow::bail!("no"));
        assert!(!report.finish());
    }

    #[test]
    fn report_without_checks_fails() {
        let mut report = Report::new(vec!["other".to_owned()]);
        report.check("one", || Ok("1".to_owned()));
        assert!(!report.finish());
    }

    #[test]
    fn a_skipped_prefix_leaves_out_its_checks_and_their_setup() {
        let report = Report::new(Vec::new()).without(vec!["speed".to_owned()]);
        assert!(!report.is_selected("speed: lag"));
        assert!(!report.selects_any("speed"));
        assert!(report.is_selected("faults"));
    }

    #[test]
    fn a_check_that_panics_fails() {
        let mut report = Report::new(Vec::new());
        report.check("one", || panic!("a surprise"));
        assert!(!report.finish());
    }
}
