//! The forecast of `millrace cluster check`, for twenty placements.

use std::ops::RangeInclusive;

use sim::cluster_check::assert_forecasts;

fn assert_every_effect(seeds: RangeInclusive<u64>) {
    let tally = assert_forecasts(seeds);
    let effects = [
        tally.harmless,
        tally.offline,
        tally.read_only,
        tally.lost,
        tally.lost_in_power_failure,
        tally.stopped_quorum,
    ];
    assert!(!effects.contains(&0), "{tally:?}");
}

#[test]
fn each_failure_of_the_first_ten_placements_costs_what_was_predicted() {
    assert_every_effect(1..=10);
}

#[test]
fn each_failure_of_the_next_ten_placements_costs_what_was_predicted() {
    assert_every_effect(11..=20);
}
