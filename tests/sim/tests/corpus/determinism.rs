//! A seed repeats its run, whether or not its timeline is recorded.

use sim::assertions::{assert_covers, parse_runs};
use sim::coverage::Mark;
use sim::plan::{Constraints, Plan};
use sim::run::run;

/// Asserts that a run reaches the mark, and that a second one is equal to it.
fn assert_repeats(arguments: &str, mark: Mark) {
    let (seed, limits) = parse_runs(arguments).remove(0);
    assert_covers(&[arguments], &[mark], |mark, plan, outcome| {
        let again = run(
            seed,
            &Constraints {
                order: plan.order,
                ..limits.clone()
            },
        );
        assert_eq!(again.stats, outcome.stats, "{arguments}");
        assert_eq!(again.trace, outcome.trace, "{arguments}");
        outcome.coverage.count(*mark) > 0
    });
}

#[test]
fn runs_are_deterministic_for_a_seed() {
    for seed in ["3", "7", "21", "20175002", "20175132"] {
        assert_repeats(seed, Mark::PipelineHeld);
    }
}

#[test]
fn tiered_runs_are_deterministic_for_a_seed() {
    assert_repeats(
        "1 --tiered --topology 1+2 --only flaky-store,crash --without groups",
        Mark::StoreChangedLate,
    );
}

#[test]
fn diskless_runs_are_deterministic_for_a_seed() {
    assert_repeats(
        "1 --diskless --topology 1+2 --only flaky-store,crash --without groups",
        Mark::WalDeleted,
    );
}

#[test]
fn only_high_seeds_are_diskless_by_chance() {
    let is_diskless = |seed: &u64| {
        Plan::generate(*seed, &Constraints::default())
            .diskless()
            .is_some()
    };
    assert_eq!((15_899_800..15_900_000).filter(is_diskless).count(), 0);
    assert!((30..70).contains(&(15_900_000..15_900_200).filter(is_diskless).count()));
}
