//! Consumer groups on the smallest cluster.

use tests::fixtures::groups::minimal_cluster;
use tests::scenarios::{groups, offset_expiry};

#[test]
fn a_coordinator_that_was_killed_forgets_nothing() {
    let mut cluster = minimal_cluster();
    groups::state_survives_kill(&mut cluster, 40, 5).unwrap();
}

#[test]
fn offset_fetch_returns_what_was_committed() {
    groups::offset_fetch_matches_commit(&minimal_cluster()).unwrap();
}

#[test]
fn offsets_do_not_expire_while_they_may_be_in_use() {
    offset_expiry::retained_while_in_use().unwrap();
}

#[test]
fn offsets_and_groups_expire_by_the_times_in_the_log() {
    offset_expiry::expires_by_log_timestamps().unwrap();
}
