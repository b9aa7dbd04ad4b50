//! Checks that each mutant breaks the property that guards against it, which shows that the property can fail. Runs
//! with `--features mutants`.

#[path = "it/support/mod.rs"]
mod support;

use local_log::mutants;
use support::sequences::{SendStep, each_batch_is_stored_once};

#[test]
fn a_duplicate_that_is_appended_again_is_caught() {
    let script = [
        SendStep::Next(1),
        SendStep::Next(2),
        SendStep::Retry(1),
        SendStep::Next(1),
    ];
    each_batch_is_stored_once(&script).unwrap();

    assert!(mutants::select("duplicate_sequence_accepted"));
    let failure = each_batch_is_stored_once(&script).unwrap_err();
    assert!(failure.contains("is stored once"), "{failure}");
}

#[test]
fn unknown_mutant_is_not_selected() {
    assert!(!mutants::select("no_such_fault"));
}
