//! Feature levels, safe elections, metadata history and `explain`. The upgrade from an older release is in `cargo acceptance
//! versions`.

use std::time::Duration;

use tests::cluster::Cluster;
use tests::scenarios::quorum;
use tests::scenarios::versions::{TIMEOUT, dry_runs, explained, history, leaders, min_isr, store};

#[test]
fn enabling_the_elr_keeps_the_highest_min_isr_and_reports_it() {
    min_isr::upgrade_keeps_the_highest_value().unwrap();
}

#[test]
fn a_new_cluster_takes_min_isr_from_the_brokers_files() {
    min_isr::new_cluster_takes_the_highest_value().unwrap();
}

#[test]
fn records_lost_in_an_unclean_election_are_counted_after_a_crash() {
    leaders::loss_is_counted_after_a_crash().unwrap();
}

#[test]
fn bc_014_first_replica_to_return_does_not_lead_with_a_short_log() {
    leaders::last_replica_standing().unwrap();
}

#[test]
fn bc_018_unclean_election_picks_the_best_log_and_counts_lost_records() {
    leaders::best_log().unwrap();
}

#[test]
fn bc_022_two_brokers_die_at_once() {
    leaders::two_brokers_killed(1).unwrap();
}

#[test]
fn history_records_who_changed_what() {
    history::changes_are_attributed().unwrap();
}

#[test]
fn history_can_be_disabled() {
    history::history_disabled().unwrap();
}

#[test]
fn explain_output_matches_the_transcript() {
    explained::situations().unwrap();
}

#[test]
fn a_dry_run_shows_the_effect_and_has_none() {
    dry_runs::effects().unwrap();
}

#[test]
fn a_cordoned_directory_gets_no_new_replicas() {
    dry_runs::cordoned_directory().unwrap();
}

#[test]
fn bc_053_static_and_dynamic_config_change_a_key_in_turn() {
    dry_runs::static_and_dynamic_config().unwrap();
}

#[test]
fn bc_026_a_controller_does_not_start_without_its_snapshots() {
    store::snapshots_deleted(200).unwrap();
}

#[test]
fn bc_027_brokers_leave_an_active_controller_that_is_cut_off_from_its_quorum() {
    let mut cluster = Cluster::builder().controllers(3).partitionable().start().unwrap();
    quorum::isolated_leader(&mut cluster, Duration::ZERO, TIMEOUT).unwrap();
}

#[test]
fn bc_032_controller_survives_huge_requests() {
    store::huge_requests().unwrap();
}

#[test]
fn bc_035_controllers_start_from_snapshots_with_the_same_metadata() {
    store::restarts_from_snapshots(3).unwrap();
}

#[test]
fn bc_042_files_of_a_newer_release_are_rejected_and_left_untouched() {
    store::written_by_a_newer_release().unwrap();
}

#[test]
fn bc_161_a_controllers_store_does_not_grow_with_its_history() {
    let churn = store::Churn {
        changes: 1_000,
        change_size_bytes: 30_000,
        topics: 50,
        // Once a second, a controller either takes a snapshot or purges its log.
        quiet_period: Duration::from_millis(2_500),
    };
    store::store_stays_small(&churn).unwrap();
}
