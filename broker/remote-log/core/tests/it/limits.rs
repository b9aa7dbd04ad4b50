//! The limits on commits, concurrency and retries.

use std::time::Duration;

use ids::{LeaderEpoch, Moment};
use metadata::remote_log::RemoteChange;
use remote_log::{CommitQueue, StoreHealth};

use crate::fixture::PARTITION;

fn at(seconds: u64) -> Moment {
    Moment::from_start(Duration::from_secs(seconds))
}

/// AutoMQ/automq#2057
#[test]
fn the_commits_of_20000_partitions_are_split_and_sent_once_a_second() {
    let mut queue = CommitQueue::default();
    let change = RemoteChange::Log {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        log: Default::default(),
    };
    (0..20_000).for_each(|sender| queue.push(change, sender));
    let sizes = [0, 0, 1, 2, 3, 4, 5]
        .map(|second| queue.take_due(at(second)).map_or(0, |(changes, _)| changes.len()));
    assert_eq!(sizes, [4096, 0, 4096, 4096, 4096, 3616, 0]);
}

#[test]
fn throttling_halves_the_concurrency_and_successes_restore_it() {
    let mut health = StoreHealth::default();
    let start_all =
        |health: &mut StoreHealth| std::iter::from_fn(|| health.try_start(8, at(0))).collect::<Vec<_>>();
    let running = start_all(&mut health);
    health.on_throttled();
    running.iter().for_each(|request| health.finish(*request));
    assert_eq!((running.len(), start_all(&mut health).len()), (8, 4));

    (0..10).for_each(|_| health.on_success(0));
    assert_eq!(start_all(&mut health).len(), 4);
}

#[test]
fn the_backoff_grows_from_50_ms_to_at_most_5_s() {
    let mut health = StoreHealth::default();
    assert_eq!(
        health.on_failure("503".into(), 0, at(0), 0),
        Duration::from_millis(50)
    );
    let longest = (1..100)
        .map(|second| health.on_failure("503".into(), 0, at(second), second * 1_234_567))
        .max()
        .unwrap();
    assert!(Duration::from_secs(4) < longest && longest <= Duration::from_secs(5));
}

#[test]
fn only_lasting_failures_and_hanging_requests_are_reported() {
    let mut health = StoreHealth::default();
    health.on_failure("access denied".into(), 0, at(0), 0);
    assert_eq!(health.problem(at(4)), None);
    health.on_failure("access denied".into(), 0, at(4), 0);
    assert_eq!(
        health.problem(at(5)).unwrap(),
        "requests have failed for 5 s: access denied"
    );

    health.on_success(0);
    health.try_start(1, at(5));
    assert_eq!(health.problem(at(6)), None);
    assert_eq!(
        health.problem(at(15)).unwrap(),
        "a request has had no response for 10 s"
    );
}

#[test]
fn small_successes_do_not_hide_that_large_requests_fail() {
    let large = 8 << 20;
    let mut health = StoreHealth::default();
    for second in 0..5 {
        health.on_failure("413".into(), large, at(second), 0);
        health.on_success(1000);
    }
    assert_eq!(
        health.problem(at(5)).unwrap(),
        "requests have failed for 5 s: 413"
    );

    // A single failure much later starts a new count.
    health.on_failure("500".into(), large, at(100), 0);
    assert_eq!(health.problem(at(100)), None);
    health.on_success(large);
    health.on_failure("500".into(), large, at(105), 0);
    assert_eq!(health.problem(at(105)), None);
}
