//! The forecast of `millrace cluster check`, for one of the placements that `.ci/nightly` searches.

use sim::cluster_check::assert_forecasts;
use sim::plan::{Degradation, Placement, Storage};

#[test]
fn each_failure_of_a_placement_costs_what_was_predicted() {
    let tally = assert_forecasts([Placement::generate(2, Storage::Disks, Degradation::BrokerCutOff)]);
    assert!(
        tally.harmless > 0 && tally.offline > 0 && tally.lost > 0,
        "{tally:?}"
    );
}
