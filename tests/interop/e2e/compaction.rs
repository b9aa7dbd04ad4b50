//! Compacted topics and the log cleaner.

use interop::scenarios::compaction::{cleaner, topics};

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
fn bc_097_the_cleaner_idles_when_logs_are_clean() {
    cleaner::idles_when_clean().unwrap();
}

#[test]
fn bc_101_the_cleaner_stops_when_the_policy_changes() {
    cleaner::aborts_on_policy_change().unwrap();
}

#[test]
fn the_cleaner_respects_configured_limits() {
    cleaner::respects_configured_limits().unwrap();
}

#[test]
fn bc_096_the_cleaner_reports_an_uncleanable_log_and_continues() {
    cleaner::reports_uncleanable_log().unwrap();
}
