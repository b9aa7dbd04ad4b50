//! Smoke tests of mirrors.

use harness::session::{numbers, run, run_with_input, wait_for_values};

use super::fixture;

#[test]
fn a_promoted_mirror_continues_the_records_of_its_source() {
    let source = fixture::start_source(fixture::builder(1));
    let standby = fixture::builder(1).start().unwrap();
    fixture::create_mirror(&source, &standby, "");

    run(&standby, "mirror promote m --quiet-period 100ms").success();
    run_with_input(&standby, "produce orders", numbers(10..12)).success();

    wait_for_values(&standby, &numbers(0..12));
}
