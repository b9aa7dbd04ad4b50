//! Adding and removing nodes. `cargo show membership` runs the same scenarios at full size.

use tests::conformance;
use tests::scenarios::{reassignment, voters};

#[test]
fn quorum_scales_and_replaces_every_disk_without_client_errors() {
    voters::scale_out_and_in().unwrap();
}

/// BC-030.
#[test]
fn a_controller_that_was_removed_does_not_join_again_by_itself() {
    voters::removed_stays_out().unwrap();
}

/// BC-031.
#[test]
fn a_follower_starts_beside_a_leader_with_more_listeners() {
    voters::more_listeners().unwrap();
}

/// BC-051.
#[test]
fn controllers_find_each_other_under_new_names() {
    voters::renamed().unwrap();
}

#[test]
fn static_quorum_migrates_to_dynamic_without_downtime() {
    voters::static_to_dynamic_quorum(None).unwrap();
}

#[test]
fn brokers_are_added_balanced_and_drained_without_client_errors() {
    reassignment::scale_out_and_in(30).unwrap();
}

#[test]
fn kafkas_tool_moves_replicas_under_either_throttle() {
    reassignment::with_kafka_tool().unwrap();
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

#[test]
fn invalid_membership_requests_are_rejected_as_in_apache_kafka() {
    let cluster = conformance::cluster().unwrap().start().unwrap();
    let cases = [
        "quorum/add",
        "quorum/remove",
        "quorum/unregister",
        "reassign/refused",
        "reassign/size",
        "reassign/none",
    ];
    let counts = conformance::check(&cluster.bootstrap(), &cases).unwrap();
    assert_eq!(counts.same, cases.len(), "{:#?}", counts.lines);
}
