//! Adding and removing nodes. `cargo acceptance membership` runs the same scenarios at full size.

use interop::conformance;
use interop::scenarios::{reassignment, voters};

#[test]
fn quorum_scales_and_replaces_every_disk_without_client_errors() {
    voters::scale_out_and_in().unwrap();
}

/// BC-030.
#[test]
fn a_controller_that_was_removed_does_not_join_again_by_itself() {
    voters::removed_stays_out().unwrap();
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
