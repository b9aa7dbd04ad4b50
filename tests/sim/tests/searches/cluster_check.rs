//! The forecast of `millrace cluster check`, for twenty placements.

use sim::cluster_check::assert_forecasts;
use sim::plan::Degradation::{self, BrokerCutOff, BrokerDown, ControllerDown};
use sim::plan::Placement;
use sim::plan::Storage::{Disks, DisksAndObjectStore};

fn placements() -> impl Iterator<Item = Placement> {
    let storages = [Disks, Disks, DisksAndObjectStore].into_iter().cycle();
    let degradations = [
        BrokerDown,
        BrokerCutOff,
        ControllerDown,
        BrokerCutOff,
        Degradation::None,
    ];
    let runs = (1..=20).zip(storages).zip(degradations.into_iter().cycle());
    runs.map(|((seed, storage), degradation)| Placement::generate(seed, storage, degradation))
}

fn assert_every_effect(placements: impl Iterator<Item = Placement>) {
    let tally = assert_forecasts(placements);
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
    assert_every_effect(placements().take(10));
}

#[test]
fn each_failure_of_the_next_ten_placements_costs_what_was_predicted() {
    assert_every_effect(placements().skip(10));
}
