//! The seed search: runs many seeds on several threads, and collects statistics and every failure.
//!
//! This module must not check invariants. Each run checks its own.

use std::fmt;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::corpus::MIN_RATES;
use crate::coverage::Coverage;
use crate::plan::Constraints;
use crate::run::{RunOutcome, replay_command, run};
use crate::world::{RunStats, Violation};

/// The activity that the median run must reach for a search to prove enough.
pub const MEDIAN_MIN: MinActivity = MinActivity {
    events: 2_000,
    faults: 3,
    acknowledged: 100,
};

/// The minimum activity of the median run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MinActivity {
    pub events: u64,
    pub faults: u64,
    pub acknowledged: u64,
}

/// The seeds to run, and how to run them.
#[derive(Clone, Debug)]
pub struct SearchConfig {
    /// The first of the consecutive seeds.
    pub first: u64,
    /// The maximum number of seeds.
    pub count: u64,
    /// No run begins after this.
    pub until: Option<Instant>,
    /// The number of parallel runs.
    pub jobs: usize,
    pub limits: Constraints,
}

/// The results of a search.
#[derive(Clone, Debug, Default)]
pub struct SeedSearch {
    /// The statistics of each run, ordered by seed.
    pub runs: Vec<(u64, RunStats)>,
    /// Rare branches that were reached, all runs together.
    pub coverage: Coverage,
    pub elapsed: Duration,
    /// The runs that failed, ordered by seed.
    pub failures: Vec<Failure>,
}

/// A seed that violates an invariant.
#[derive(Clone, Debug)]
pub struct Failure {
    pub seed: u64,
    /// The first violation of the run.
    pub violation: Violation,
    /// The command that repeats the run.
    pub replay: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            property: name,
            details,
            ..
        } = &self.violation;
        write!(
            f,
            "seed {} BROKEN: {name}: {details}\n  replay: {}",
            self.seed, self.replay
        )
    }
}

/// Runs every seed of the configuration.
#[must_use]
pub fn search_seeds(config: &SearchConfig) -> SeedSearch {
    search_seeds_with(
        config,
        |seed| run(seed, &config.limits),
        |_| ControlFlow::Continue(()),
    )
}

/// As [`search_seeds`], with `run_seed` for each seed. `progress` sees the results after each run, and may end the search.
#[must_use]
pub fn search_seeds_with(
    config: &SearchConfig,
    run_seed: impl Fn(u64) -> RunOutcome + Sync,
    progress: impl Fn(&SeedSearch) -> ControlFlow<()> + Sync,
) -> SeedSearch {
    let started = Instant::now();
    let next = AtomicU64::new(0);
    let results = Mutex::new(SeedSearch::default());
    let work = || {
        loop {
            let is_late = config.until.is_some_and(|until| until <= Instant::now());
            let number = next.fetch_add(1, Ordering::Relaxed);
            if is_late || config.count <= number {
                return;
            }
            let seed = config.first + number;
            let outcome = run_seed(seed);
            let mut results = results.lock().expect("a run that panics is an outcome");
            results.coverage.merge(&outcome.coverage);
            results.runs.push((seed, outcome.stats.clone()));
            if let Some(violation) = outcome.violation {
                let replay = replay_command(seed, &config.limits);
                results.failures.push(Failure {
                    seed,
                    violation,
                    replay,
                });
            }
            if progress(&results).is_break() {
                return;
            }
        }
    };
    std::thread::scope(|scope| {
        (1..config.jobs).for_each(|_| drop(scope.spawn(work)));
        work();
    });
    let mut search = results.into_inner().expect("a run that panics is an outcome");
    search.runs.sort_by_key(|(seed, _)| *seed);
    search.failures.sort_by_key(|failure| failure.seed);
    search.elapsed = started.elapsed();
    search
}

impl SeedSearch {
    /// Events of all runs together.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.runs.iter().map(|(_, stats)| stats.events).sum()
    }

    /// Events in a second.
    #[must_use]
    pub fn events_per_second(&self) -> u64 {
        let per_second = u128::from(self.events()) * 1000 / self.elapsed.as_millis().max(1);
        u64::try_from(per_second).unwrap_or(u64::MAX)
    }

    /// Returns a percentile of a metric over all runs, or zero without runs.
    #[must_use]
    pub fn percentile(&self, percent: usize, metric: impl Fn(&RunStats) -> u64) -> u64 {
        let mut values: Vec<u64> = self.runs.iter().map(|(_, stats)| metric(stats)).collect();
        values.sort_unstable();
        values
            .get(values.len() * percent / 100)
            .or(values.last())
            .copied()
            .unwrap_or(0)
    }

    /// Returns summary lines for events, faults and acknowledged records.
    #[must_use]
    pub fn summary(&self) -> Vec<String> {
        let line = |name: &str, metric: fn(&RunStats) -> u64| {
            let quarter = self.percentile(25, metric);
            let median = self.percentile(50, metric);
            format!("{name}: {quarter} at 25 %, {median} median")
        };
        let without_faults = self.runs.iter().filter(|(_, stats)| stats.faults == 0).count();
        vec![
            format!(
                "{} seeds, {} events in {:.1} s, {}/s",
                self.runs.len(),
                self.events(),
                self.elapsed.as_secs_f64(),
                self.events_per_second()
            ),
            line("events", |stats| stats.events),
            line("faults", |stats| stats.faults),
            format!("runs in which no fault took effect: {without_faults}"),
            line("acknowledged records", acknowledged),
        ]
    }

    /// Checks that the runs did enough work.
    ///
    /// # Errors
    /// Names the measurement in which the median run fell short.
    pub fn check_activity(&self) -> Result<(), String> {
        let measurements = [
            (
                "events",
                self.percentile(50, |stats| stats.events),
                MEDIAN_MIN.events,
            ),
            (
                "faults",
                self.percentile(50, |stats| stats.faults),
                MEDIAN_MIN.faults,
            ),
            (
                "acknowledged records",
                self.percentile(50, acknowledged),
                MEDIAN_MIN.acknowledged,
            ),
        ];
        match measurements.iter().find(|(_, got, minimum)| got < minimum) {
            Some((name, got, minimum)) => {
                Err(format!("the median run has {got} {name}, {minimum} are needed"))
            }
            None => Ok(()),
        }
    }

    /// Describes each mark that the runs reached less often than [`MIN_RATES`] requires.
    #[must_use]
    pub fn marks_below_min_rate(&self) -> Vec<String> {
        let mut shortfalls = Vec::new();
        for (marks, rate) in MIN_RATES {
            let needed = rate * self.runs.len() as u64 / 1_000;
            for mark in *marks {
                let count = self.coverage.count(*mark);
                if count < needed {
                    shortfalls.push(format!(
                        "{} was reached {count} times, {needed} are needed",
                        mark.name()
                    ));
                }
            }
        }
        shortfalls
    }
}

fn acknowledged(stats: &RunStats) -> u64 {
    u64::try_from(stats.acknowledged).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn search_with_events(events: &[u64]) -> SeedSearch {
        let stats = |events| RunStats {
            events,
            faults: 5,
            acknowledged: 200,
            hash: 0,
        };
        SeedSearch {
            runs: (0..).zip(events.iter().map(|events| stats(*events))).collect(),
            ..SeedSearch::default()
        }
    }

    #[test]
    fn a_longer_search_must_reach_each_mark_more_often() {
        let mut search = search_with_events(&[1; 2_000]);
        for (marks, rate) in MIN_RATES {
            for mark in *marks {
                (0..2 * rate).for_each(|_| search.coverage.hit(*mark));
            }
        }
        assert!(search.marks_below_min_rate().is_empty());
        search.runs.extend_from_within(..50);
        let shortfall = "disk_wiped was reached 40 times, 41 are needed".to_owned();
        assert!(search.marks_below_min_rate().contains(&shortfall));
    }

    #[test]
    fn the_median_decides_whether_enough_was_proved() {
        assert_eq!(search_with_events(&[1, 2, 2_000, 5_000]).check_activity(), Ok(()));
        assert!(
            search_with_events(&[1, 2, 1_999, 5_000])
                .check_activity()
                .is_err()
        );
        assert!(search_with_events(&[]).check_activity().is_err());
    }
}
