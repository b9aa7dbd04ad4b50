//! Feature levels, careful elections, the history and explanations. The drill from an older release is `cargo show versions`.

use tests::scenarios::versions::{dry_runs, explained, history, leaders, levels, store};

#[test]
fn a_level_is_tried_finalised_used_and_lowered() {
    levels::upgrade_and_downgrade().unwrap();
}

#[test]
fn bc_014_the_first_to_come_back_does_not_lead_with_a_short_log() {
    leaders::last_replica_standing().unwrap();
}

#[test]
fn bc_018_an_unclean_election_takes_the_best_log_and_counts_what_it_gives_up() {
    leaders::best_log().unwrap();
}

#[test]
fn bc_022_two_brokers_die_at_once() {
    leaders::two_brokers_killed(1).unwrap();
}

#[test]
fn the_history_tells_who_changed_what() {
    history::changes_are_attributed().unwrap();
}

#[test]
fn a_history_need_not_be_kept() {
    history::history_disabled().unwrap();
}

#[test]
fn situations_are_explained_as_written() {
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
fn bc_053_file_and_cluster_change_a_key_by_turns() {
    dry_runs::static_and_dynamic_config().unwrap();
}

#[test]
fn bc_026_a_controller_does_not_start_without_its_snapshots() {
    store::snapshots_deleted(200).unwrap();
}

#[test]
fn bc_032_huge_requests_do_not_topple_the_controller() {
    store::huge_requests().unwrap();
}

#[test]
fn bc_035_controllers_start_from_snapshots_with_the_same_metadata() {
    store::restarts_from_snapshots(3).unwrap();
}

#[test]
fn bc_042_files_of_a_newer_release_are_refused_and_left_alone() {
    store::written_by_a_newer_release().unwrap();
}
