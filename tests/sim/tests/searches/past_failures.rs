//! The runs in which the simulator first found a bug. Their events now happen in another order, so the test that
//! `past_failures.txt` names for each one has its own way to the situation. The plans remain unusually hard ones.

use sim::assertions::parse_runs;
use sim::run::run;

#[test]
fn every_run_that_once_failed_passes() {
    let lines = include_str!("past_failures.txt").lines();
    let mut failures = Vec::new();
    for arguments in lines.filter(|line| !line.starts_with('#')) {
        for (seed, limits) in parse_runs(arguments) {
            if let Some(violation) = run(seed, &limits).violation {
                failures.push(format!("cargo sim {arguments}: {violation:?}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
