//! Checks that each mutant violates the invariant that guards against it, which shows that the tests in `properties.rs`
//! can fail. Run with `--features mutants`. Only one test selects a mutant at a time.

mod model;

use std::sync::{Mutex, PoisonError};

use broker_core::mutants;
use model::{World, actions, connection};
use proptest::prelude::*;
use proptest::test_runner::{TestError, TestRunner};

static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Returns the first failure of a property while `mutant` is selected.
fn first_failure<S: Strategy>(
    mutant: &str,
    strategy: &S,
    property: impl Fn(S::Value) -> Result<(), String>,
) -> Option<String> {
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    assert!(mutants::select(mutant), "this build has the mutant {mutant}");
    let config = ProptestConfig {
        cases: 3000,
        max_shrink_iters: 0,
        failure_persistence: None,
        ..Default::default()
    };
    let mut runner = TestRunner::new_with_rng(
        config,
        proptest::test_runner::TestRng::deterministic_rng(Default::default()),
    );
    let result = runner.run(strategy, |value| property(value).map_err(TestCaseError::fail));
    mutants::deselect();
    match result {
        Ok(()) => None,
        Err(TestError::Fail(reason, _)) => Some(reason.message().to_owned()),
        Err(TestError::Abort(reason)) => panic!("{reason}"),
    }
}

fn replication((min_isr, script): (usize, Vec<model::Action>)) -> Result<(), String> {
    let mut world = World::new(min_isr);
    script.into_iter().try_for_each(|one| world.apply(one))?;
    world.heal_and_converge()
}

#[test]
fn a_watermark_that_ignores_the_minimum_is_caught() {
    let failure = first_failure(
        "watermark_ignores_min_isr",
        &(2..3usize, actions(80)),
        replication,
    )
    .unwrap();
    assert!(
        failure.contains("no watermark moves below min.insync.replicas"),
        "{failure}"
    );
}

#[test]
fn a_truncation_that_keeps_one_record_too_many_is_caught() {
    assert!(first_failure("truncate_one_too_few", &(1..3usize, actions(80)), replication).is_some());
}

#[test]
fn a_follower_that_joins_below_the_watermark_is_caught() {
    let failure = first_failure(
        "isr_expanded_below_watermark",
        &(1..3usize, actions(80)),
        replication,
    )
    .unwrap();
    assert!(
        failure.contains("an in-sync replica holds all that is committed"),
        "{failure}"
    );
}

#[test]
fn a_missing_barrier_is_caught() {
    let property = |script: Vec<connection::Step>| connection::check(&script);
    let property = first_failure("barrier_missing_in_pipeline", &connection::script(120), property).unwrap();
    assert!(property.contains("barrier"), "{property}");
}
