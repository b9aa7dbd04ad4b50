//! Tests of a follower outside the ISR that is slow, or far behind.

use super::Replica;
use super::tests::{end, fetch, fetched, high_watermark_moved, proposal, two_of_three};
use crate::offsets::LogStart;
use crate::testing::{at, log};

/// Returns a leader under constant load, whose follower 3 needed 1.5 s for its last fetch and trails by that fetch.
fn with_slow_follower() -> Replica {
    let mut replica = two_of_three(log(10, 4), 1);
    let _ = fetched(&mut replica, 3, 0, 10, 0);
    let _ = replica.on_appended(end(20), at(1_400));
    let _ = fetched(&mut replica, 2, 20, 20, 1_400);
    let _ = fetched(&mut replica, 3, 10, 20, 1_500);
    let _ = replica.on_appended(end(30), at(2_900));
    let _ = fetched(&mut replica, 2, 30, 30, 2_900);
    replica
}

/// Regression: the high watermark waited only one second, so a starved follower stayed one fetch behind it forever.
#[test]
fn slow_follower_that_keeps_up_joins_the_isr_under_constant_load() {
    let effects = fetched(&mut with_slow_follower(), 3, 20, 30, 3_000);
    assert_eq!(proposal(&effects).0, [1, 2, 3]);
}

#[test]
fn the_watermark_stops_waiting_for_a_slow_follower_that_stops() {
    let effects = fetched(&mut with_slow_follower(), 2, 30, 30, 4_600);
    assert_eq!(effects, [high_watermark_moved(30)]);
}

/// Regression: such a follower kept a record that was never committed, and later led with it.
#[test]
fn a_follower_with_only_deleted_records_joins_the_isr_once_it_has_deleted_them() {
    let mut replica = two_of_three(log(10, 10), 1);
    let start = LogStart(end(10).0);
    let _ = replica.on_log_start_moved(start);
    assert_eq!(fetched(&mut replica, 3, 10, 10, 0), []);

    let (follower, mut fetch) = fetch(3, 10, 10, 1);
    fetch.log_start = start;
    let effects = replica.on_follower_fetch(follower, fetch).unwrap();
    assert_eq!(proposal(&effects).0, [1, 2, 3]);
}
