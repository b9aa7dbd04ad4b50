//! The search over many seeds, with real runs.

use std::ops::ControlFlow;
use std::time::Duration;

use sim::plan::{Constraints, Feature};
use sim::run::{RunOutcome, run};
use sim::seed_search::{SearchConfig, search_seeds, search_seeds_with};
use sim::world::Violation;

fn four_short_runs() -> SearchConfig {
    SearchConfig {
        first: 1,
        count: 4,
        until: None,
        jobs: 2,
        limits: Constraints {
            safety_max: Some(Duration::from_millis(100)),
            ..Constraints::from_features(Feature::BASE)
        },
    }
}

#[test]
fn jobs_share_the_seeds_and_each_is_run_once() {
    let search = search_seeds(&four_short_runs());
    let seeds: Vec<u64> = search.runs.iter().map(|(seed, _)| *seed).collect();
    assert_eq!(seeds, [1, 2, 3, 4]);
}

#[test]
fn the_search_continues_after_a_failure_and_lists_each_with_its_replay_command() {
    let config = four_short_runs();
    let odd_seeds_fail = |seed: u64| RunOutcome {
        violation: (seed % 2 == 1).then(|| Violation {
            at: Duration::ZERO,
            property: "even seeds".to_owned(),
            details: "this one is odd".to_owned(),
        }),
        ..run(seed, &config.limits)
    };

    let search = search_seeds_with(&config, odd_seeds_fail, |_| ControlFlow::Continue(()));

    let listed: Vec<String> = search.failures.iter().map(ToString::to_string).collect();
    assert_eq!(search.runs.len(), 4);
    assert_eq!(
        listed,
        [
            "seed 1 BROKEN: even seeds: this one is odd\n  replay: cargo sim 1 --safety-ms 100 --features \
             groups,configs,failed-syncs,directories,reassign,transactions,witnesses,unverified,consumer-protocol",
            "seed 3 BROKEN: even seeds: this one is odd\n  replay: cargo sim 3 --safety-ms 100 --features \
             bit-rot,reassign,witnesses,rollback",
        ]
    );
}
