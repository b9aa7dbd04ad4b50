//! Outages that the status must name.

use sim::assertions::{assert_marks, assert_reaches};
use sim::pattern::{Pattern, status};

#[test]
fn the_status_names_a_long_outage() {
    assert_marks(
        &["6 --only long-outage --with diskless --features directories,witnesses"],
        sim::corpus::OUTAGE_MARKS,
    );
}

/// The leader cannot reach the transaction coordinator, and the producer gives up before a request is overdue.
#[test]
fn the_status_names_requests_that_clients_abandon() {
    assert_reaches(
        "11279 --topology 1+2 --features groups,transactions,witnesses,unverified \
         --script cut-brokers@3000+34000/101,cut-brokers@3000+34000/102",
        Pattern::of(status("a transactional write waits for its coordinator")),
    );
}

/// Each attempt to send a marker fails after a few seconds, before it is overdue.
#[test]
fn the_status_names_attempts_that_fail_slowly() {
    assert_reaches(
        "14718 --topology 1+3 --features groups,transactions,witnesses,unverified \
         --script cut-brokers@3000+34000/101,cut-brokers@3000+34000/102",
        Pattern::of(status("a transaction marker for")),
    );
}

/// The producer's next transaction writes to other partitions, which have leaders.
#[test]
fn the_status_names_a_marker_for_a_partition_without_a_leader() {
    assert_reaches(
        "20206549 --features base,crash-all,long-outages,no-space-at-sync",
        Pattern::of(status("which has no leader")),
    );
}

/// Two writes share a connection, and the producer gives up while the first waits for its coordinator.
#[test]
fn the_status_names_the_write_behind_which_another_is_queued() {
    assert_reaches(
        "1957802613 --faults 16,20 --features base,tiering,diskless,txn-members,long-outages,lazy-logs,\
         fast-fencing,librdkafka,cancel-stuck-move",
        Pattern::of(status("a transactional write waits for its coordinator")),
    );
}
