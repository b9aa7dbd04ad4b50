//! Compacted topics, and the cleaner that makes them so.

use tests::scenarios::compaction::{cleaner, topics};

#[test]
fn the_newest_value_of_each_key_stays_on_every_replica() {
    topics::latest_values_on_every_replica().unwrap();
}

#[test]
fn bc_099_tombstones_go_when_every_replica_has_seen_them() {
    topics::tombstones_wait_for_all_replicas().unwrap();
}

#[test]
fn bc_098_records_are_deleted_under_the_cleaner() {
    topics::delete_records_during_compaction().unwrap();
}

#[test]
fn commits_are_compacted_and_found_again() {
    topics::commits_are_compacted().unwrap();
}

#[test]
fn bc_097_the_cleaner_rests_when_nothing_is_left_to_do() {
    cleaner::idles_when_clean().unwrap();
}

#[test]
fn bc_101_the_cleaner_stops_when_the_policy_changes() {
    cleaner::aborts_on_policy_change().unwrap();
}

#[test]
fn the_cleaner_keeps_within_what_it_is_given() {
    cleaner::respects_configured_limits().unwrap();
}

#[test]
fn bc_096_the_cleaner_tells_what_it_cannot_clean_and_goes_on() {
    cleaner::reports_uncleanable_log().unwrap();
}
