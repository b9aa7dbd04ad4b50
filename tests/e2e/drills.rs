//! `millrace drill`, and real or apparent host loss. `cargo acceptance drills` measures the timings.

use tests::scenarios::drills;

#[test]
fn node_loss_drill_runs_on_millrace_up_and_compares_with_a_baseline() {
    drills::node_loss_on_up().unwrap();
}

#[test]
fn drill_checks_preconditions_and_stops_at_its_limit() {
    drills::preconditions_and_limit().unwrap();
}

#[test]
fn drill_hooks_partition_a_host_kill_a_controller_and_restart_all_nodes() {
    drills::partition_roll_and_kill().unwrap();
}

#[test]
fn a_drill_finds_records_that_are_lost() {
    drills::detects_lost_records().unwrap();
}

#[test]
fn partial_network_partition_fences_no_broker() {
    drills::partial_partition().unwrap();
}
