//! Runs `.ci/run` on a clean clone with a timeout, and checks the bug cases that its tests cover.
//! `tests/README.md` describes each case.
#![cfg(feature = "nightly")]

use anyhow::bail;

use crate::packages::clean_clone;
use crate::report::Report;

/// Each bug case with the test that covers it.
const CASES: &[(&str, &str)] = &[
    ("BC-001", "a_shutdown_waits_for_no_periodic_heartbeat"),
    ("BC-005", "a_coordinator_that_was_killed_forgets_nothing"),
    ("BC-006", "a_broker_that_comes_back_is_alive_before_it_is_ready"),
    ("BC-008", "heartbeats_continue_under_a_metadata_flood"),
    ("BC-010", "producers_continue_when_leadership_returns"),
    ("BC-012", "the_only_replica_leaves_and_comes_back_with_everything"),
    ("BC-025", "an_unclean_election_is_allowed_at_run_time"),
    ("BC-046", "foreign_files_in_a_log_dir_are_ignored"),
    (
        "BC-047",
        "volume_of_another_node_or_cluster_is_rejected_and_left_untouched",
    ),
    ("BC-055", "wildcard_address_is_never_advertised"),
    ("BC-059", "only_valid_batches_are_stored"),
    ("BC-068", "offsets_are_never_transiently_wrong_or_out_of_range"),
    ("BC-069", "offsets_are_never_transiently_wrong_or_out_of_range"),
    (
        "BC-070",
        "timestamp_epoch_and_end_lookups_return_the_right_offset",
    ),
    (
        "BC-071",
        "timestamp_epoch_and_end_lookups_return_the_right_offset",
    ),
    ("BC-076", "offset_fetch_returns_what_was_committed"),
    (
        "BC-077",
        "timestamp_epoch_and_end_lookups_return_the_right_offset",
    ),
    (
        "BC-084",
        "torn_tail_is_truncated_and_refetched_from_other_replicas",
    ),
    ("BC-085", "invalid_batch_length_truncates_the_tail"),
    (
        "BC-087",
        "topic_recreated_while_a_broker_was_down_gets_its_replica_there",
    ),
    ("BC-150", "malformed_requests_are_rejected_cheaply"),
    ("BC-153", "connection_limit_and_idle_timeout_are_enforced"),
];

/// Runs one check for `.ci/run` and one per case.
pub fn checks(report: &mut Report) {
    if !report.selects_any("clean ci") && !report.selects_any("case") {
        return;
    }
    let dir = match clean_clone::clone() {
        Ok(dir) => dir,
        Err(error) => return report.check("clean ci: the clone", || Err(error)),
    };
    report.check("clean ci", || clean_clone::continuous_integration(dir.path()));
    let selected: Vec<_> = CASES
        .iter()
        .map(|(case, test)| (format!("case {case}"), *test))
        .filter(|(row, _)| report.is_selected(row))
        .collect();
    if selected.is_empty() {
        return;
    }
    let names: Vec<&str> = selected.iter().map(|(_, test)| *test).collect();
    let passed = clean_clone::passed_tests(dir.path(), &names);
    for (row, test) in selected {
        report.check(&row, || match &passed {
            Ok(passed) if passed.contains(test) => Ok(test.to_owned()),
            Ok(_) => bail!("no test {test} was run"),
            Err(error) => bail!("{error:#}"),
        });
    }
}
