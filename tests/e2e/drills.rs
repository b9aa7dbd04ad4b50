//! `millrace drill`, and hosts that are lost or only seem so. How long it takes is for `cargo show drills`.

use tests::scenarios::drills;

#[test]
fn a_lost_host_is_played_on_millrace_up_and_compared_with_a_baseline() {
    drills::node_loss_on_up().unwrap();
}

#[test]
fn a_drill_refuses_what_would_hurt_and_stops_at_its_limit() {
    drills::preconditions_and_limit().unwrap();
}

#[test]
fn hooks_cut_a_host_off_kill_a_controller_and_roll_all_nodes() {
    drills::partition_roll_and_kill().unwrap();
}

#[test]
fn a_drill_finds_records_that_are_lost() {
    drills::detects_lost_records().unwrap();
}

#[test]
fn a_cut_between_two_hosts_fences_nobody() {
    drills::partial_partition().unwrap();
}
