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
    for seed in [
        "3 --features bit-rot,reassign,witnesses,rollback",
        "7 --features stop-all,witnesses,rollback,leases",
        "21 --features base",
        "20175002 --features base,tiering,crash-all,acks-one,no-space-at-sync",
        "20175132 --features base,tiering,diskless,mirror,streams-groups,crash-all,deletions,no-space-at-sync,\
         write-to-mirror",
    ] {
        assert_repeats(seed, Mark::PipelineHeld);
    }
}

#[test]
fn tiered_runs_are_deterministic_for_a_seed() {
    assert_repeats(
        "1 --topology 1+2 --only flaky-store,crash --with tiering --features witnesses",
        Mark::StoreChangedLate,
    );
}

#[test]
fn diskless_runs_are_deterministic_for_a_seed() {
    assert_repeats(
        "1 --topology 1+2 --only flaky-store,crash --with diskless --features witnesses",
        Mark::WalDeleted,
    );
}

#[test]
fn a_quarter_of_the_lowest_seeds_are_diskless() {
    let plans = (0..200).map(|seed| Plan::generate(seed, &Constraints::default()));
    let diskless = plans.filter(|plan| plan.diskless().is_some());
    assert!((30..70).contains(&diskless.count()));
}
