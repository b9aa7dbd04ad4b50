//! Tests of a follower whose fetch session skips the partition while nothing is written to it.

use ids::BrokerId;

use super::Replica;
use super::tests::{end, fetched, proposal, two_of_three};
use crate::testing::{at, log};

/// Returns a leader whose follower 2 last read the partition at time 0, and had all of it.
fn idle_leader() -> Replica {
    let mut replica = two_of_three(log(10, 10), 1);
    let _ = fetched(&mut replica, 2, 10, 10, 0);
    replica
}

#[test]
fn a_partition_needs_no_timer_until_a_record_is_uncommitted() {
    let mut replica = idle_leader();
    assert!(replica.is_settled());
    assert_eq!(replica.tick(at(600_000)), []);

    let _ = replica.on_appended(end(11), at(600_000));
    assert!(!replica.is_settled());
    let _ = fetched(&mut replica, 2, 11, 11, 600_001);
    assert!(replica.is_settled());
}

#[test]
fn the_lag_of_an_idle_follower_counts_from_the_last_request_of_its_session() {
    let mut replica = idle_leader();
    replica.on_idle_fetch(BrokerId(2), at(599_000));
    let _ = replica.on_appended(end(11), at(600_000));

    assert_eq!(replica.tick(at(620_000)), []);
    assert_eq!(proposal(&replica.tick(at(650_000))).0, [1]);
}

#[test]
fn a_session_does_not_keep_a_follower_in_the_isr_that_lacks_records() {
    let mut replica = idle_leader();
    let _ = replica.on_appended(end(11), at(1_000));
    replica.on_idle_fetch(BrokerId(2), at(59_000));

    assert_eq!(proposal(&replica.tick(at(60_000))).0, [1]);
}
