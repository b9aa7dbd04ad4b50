//! Transactions, and what `read_committed` sees of them. Stock clients under kills are `cargo acceptance exactly-once`.

use tests::scenarios::transactions::{acls, coordinator, keys, limits, metrics, offsets, stalls};

#[test]
fn bc_106_offsets_are_visible_when_the_commit_returns() {
    offsets::visible_once_commit_returns(30, 15).unwrap();
}

#[test]
fn bc_109_many_ids_expire_together() {
    coordinator::many_ids_expire_together(1_200).unwrap();
}

#[test]
fn bc_115_pending_offsets_keep_their_group() {
    offsets::pending_offsets_keep_group().unwrap();
}

#[test]
fn each_request_needs_its_acl() {
    acls::each_request_needs_its_acl().unwrap();
}

#[test]
fn metrics_count_transaction_outcomes() {
    metrics::outcomes_are_counted().unwrap();
}

#[test]
fn verification_is_switched_while_brokers_run() {
    keys::verification().unwrap();
}

#[test]
fn state_log_is_created_as_configured() {
    keys::state_log().unwrap();
}

#[test]
fn groups_get_responses_behind_a_stalled_commit() {
    stalls::groups_get_responses_behind_a_stalled_commit().unwrap();
}

#[test]
fn small_batches_abort_and_expire_every_transaction() {
    limits::small_batches_abort_and_expire_every_transaction().unwrap();
}

#[test]
fn a_fenced_producer_commits_no_offset_without_verification() {
    limits::fenced_producer_commits_no_offset_without_verification().unwrap();
}
