//! Adding and removing nodes. `cargo acceptance membership` runs the same scenarios at full size.

use tests::scenarios::{reassignment, voters};

/// BC-031.
#[test]
fn a_follower_starts_beside_a_leader_with_more_listeners() {
    voters::more_listeners().unwrap();
}

#[test]
fn interrupted_drain_is_cancelled_or_finished() {
    reassignment::drain_interrupted().unwrap();
}

#[test]
fn a_broker_that_is_gone_is_drained() {
    reassignment::drain_dead_broker().unwrap();
}

#[test]
fn group_keeps_its_offsets_when_its_coordinator_is_drained() {
    reassignment::drain_coordinator().unwrap();
}

/// BC-044.
#[test]
fn duplicate_id_does_not_disturb_the_healthy_broker() {
    reassignment::duplicate_id().unwrap();
}
