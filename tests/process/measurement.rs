//! Compares times and sizes with those of the previous release, which the same code measures in the same run.
//!
//! A measurement has no fixed limit, because that would depend on the machine. What it checks on the way, such as that no
//! record is lost and nothing hangs, fails at once.
#![cfg(feature = "nightly")]

use anyhow::{Result, bail, ensure};

/// A value is worse if it exceeds this multiple of the previous release's.
const RATIO_MAX: f64 = 1.5;

/// A client that waits for longer has met a hang. It is the default of `request.timeout.ms`.
const HANG_SECONDS: f64 = 30.0;
/// Marks the row of a measurement that the previous release could not make. `.ci/nightly` counts these.
const NOT_COMPARED: &str = "NOT COMPARED";

/// The outcome of one run.
pub struct Measurement {
    summary: String,
    /// Each name includes its unit. Less is better.
    values: Vec<(String, f64)>,
}

impl Measurement {
    /// Creates a measurement without values.
    pub fn new(summary: impl Into<String>) -> Measurement {
        Measurement {
            summary: summary.into(),
            values: Vec::new(),
        }
    }

    /// Adds a value to compare.
    pub fn with(mut self, name: &str, value: f64) -> Measurement {
        self.values.push((name.to_owned(), value));
        self
    }

    /// Adds a time for which a client waited. A hang fails in any one run, because a median would hide it.
    pub fn with_wait(self, name: &str, seconds: f64) -> Result<Measurement> {
        ensure!(seconds < HANG_SECONDS, "{name}: {seconds:.1} is a hang");
        Ok(self.with(name, seconds))
    }

    /// Returns the medians of several runs, for values that vary too much to compare single runs.
    pub fn median_of(count: usize, run: impl Fn() -> Result<Measurement>) -> Result<Measurement> {
        let runs = (0..count).map(|_| run()).collect::<Result<Vec<_>>>()?;
        let summaries = Vec::from_iter(runs.iter().map(|run| run.summary.as_str()));
        let mut medians = Measurement::new(summaries.join("\n").trim());
        for (index, (name, _)) in runs[0].values.iter().enumerate() {
            let mut values = Vec::from_iter(runs.iter().map(|run| run.values[index].1));
            values.sort_by(f64::total_cmp);
            medians.summary += &format!("\n{name} in each run: {values:.2?}");
            medians = medians.with(&format!("{name}, median of {count}"), values[count / 2]);
        }
        Ok(medians)
    }

    /// Lists the values, each beside the previous release's if there is one, and then the summary.
    fn describe(&self, previous: &Result<Measurement>) -> String {
        let mut lines = Vec::new();
        for (index, (name, value)) in self.values.iter().enumerate() {
            lines.push(match previous {
                Ok(previous) => format!(
                    "{name}: {value:.2}, previous release {:.2}",
                    previous.values[index].1
                ),
                Err(_) => format!("{name}: {value:.2}"),
            });
        }
        lines.extend(
            self.summary
                .lines()
                .filter(|line| !line.is_empty())
                .map(str::to_owned),
        );
        if let Err(error) = previous {
            lines.push(format!("{NOT_COMPARED} with the previous release: {error:#}"));
        }
        lines.join("\n")
    }

    fn worse_than(&self, previous: &Measurement) -> Vec<String> {
        let pairs = self.values.iter().zip(&previous.values);
        let worse = pairs.filter(|((_, value), (_, before))| *value > RATIO_MAX * before);
        worse.map(|((name, _), _)| name.clone()).collect()
    }
}

/// Measures both releases, and again if a value is worse. Fails if the same value is worse both times.
///
/// A failure of the previous release only prevents the comparison: it may lack a feature, or have a bug that is fixed now.
pub fn compare(
    mut current: impl FnMut() -> Result<Measurement>,
    mut previous: impl FnMut() -> Result<Measurement>,
) -> Result<String> {
    let first_run = current()?;
    let first_baseline = previous();
    let first = first_run.describe(&first_baseline);
    let Ok(first_baseline) = first_baseline else {
        return Ok(first);
    };
    let worse_at_first = first_run.worse_than(&first_baseline);
    if worse_at_first.is_empty() {
        return Ok(first);
    }
    let second_run = current()?;
    // A failure of the previous release must not excuse a value that was already worse.
    let second_baseline = previous().unwrap_or(first_baseline);
    let worse_again = second_run.worse_than(&second_baseline);
    let second = second_run.describe(&Ok(second_baseline));
    let text = format!("{first}\nsecond run:\n{second}");
    if let Some(name) = worse_again.iter().find(|name| worse_at_first.contains(name)) {
        bail!("more than half worse than the previous release in two runs: {name}\n{text}");
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Returns a release whose runs have these seconds and MiB. It panics if it is run more often.
    fn release(runs: &[(f64, f64)]) -> impl Fn() -> Result<Measurement> {
        let next = Cell::new(0);
        move || {
            let (seconds, mib) = runs[next.replace(next.get() + 1)];
            Ok(Measurement::new("").with("seconds", seconds).with("MiB", mib))
        }
    }

    #[test]
    fn half_worse_passes_in_one_run() {
        let text = compare(release(&[(3.0, 1.0)]), release(&[(2.0, 9.0)])).unwrap();
        assert_eq!(
            text,
            "seconds: 3.00, previous release 2.00\nMiB: 1.00, previous release 9.00"
        );
    }

    #[test]
    fn more_than_half_worse_in_two_runs_fails() {
        let error = compare(release(&[(1.0, 3.1); 2]), release(&[(1.0, 2.0); 2])).unwrap_err();
        assert!(error.to_string().contains("in two runs: MiB\n"), "{error}");
    }

    #[test]
    fn the_second_run_measures_the_previous_release_again() {
        assert!(compare(release(&[(9.0, 1.0); 2]), release(&[(1.0, 1.0), (8.0, 1.0)])).is_ok());
    }

    #[test]
    fn two_values_that_are_each_worse_once_pass() {
        assert!(compare(release(&[(9.0, 1.0), (1.0, 9.0)]), release(&[(1.0, 1.0); 2])).is_ok());
    }

    #[test]
    fn a_hang_fails_at_once() {
        assert!(compare(|| bail!("not within 60 s"), release(&[])).is_err());
    }

    #[test]
    fn a_failure_of_the_previous_release_is_reported_and_passes() {
        let text = compare(release(&[(9.0, 9.0)]), || bail!("unknown option")).unwrap();
        assert!(text.ends_with("NOT COMPARED with the previous release: unknown option"));
    }

    #[test]
    fn a_second_run_without_the_previous_release_is_compared_with_its_first() {
        let mut runs = vec![Ok(Measurement::new("").with("seconds", 1.0).with("MiB", 1.0))];
        let previous = || runs.pop().unwrap_or_else(|| bail!("a crash"));
        assert!(compare(release(&[(9.0, 1.0); 2]), previous).is_err());
    }

    #[test]
    fn a_hang_in_one_run_fails_the_median() {
        let next = Cell::new(0);
        let run = || Measurement::new("").with_wait("gap", [0.2, 60.0, 0.2][next.replace(next.get() + 1)]);
        assert!(Measurement::median_of(3, run).is_err());
    }

    #[test]
    fn medians_ignore_an_outlier() {
        let medians = Measurement::median_of(3, release(&[(90.0, 2.0), (1.0, 3.0), (2.0, 1.0)])).unwrap();
        assert_eq!(medians.values[0], ("seconds, median of 3".to_owned(), 2.0));
    }
}
