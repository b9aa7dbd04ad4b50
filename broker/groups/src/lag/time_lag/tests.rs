//! Samples of one group, with times in seconds.

use ids::{PartitionIndex, TopicId, Uuid};
use wire::ErrorCode;

use super::*;

fn second(second: i64) -> WallMs {
    WallMs(second * 1_000)
}

fn backlog(index: i32, offsets: Range<i64>, committed_at: i64, sampled_at: i64) -> Backlog {
    let partition = PartitionId {
        topic: TopicId(Uuid::ZERO),
        index: PartitionIndex(index),
    };
    Backlog::new(
        partition,
        Offset(offsets.start)..Offset(offsets.end),
        second(committed_at),
        second(sampled_at),
    )
}

fn record(written_at: i64) -> NextRecord {
    NextRecord {
        has_record: true,
        timestamp: second(written_at).0,
        ..Default::default()
    }
}

fn failure(error_code: ErrorCode) -> NextRecord {
    NextRecord {
        error_code,
        ..Default::default()
    }
}

impl Backlog {
    fn finds(mut self, record: &NextRecord, at: i64) -> Self {
        self.on_lookup(self.position().unwrap().1, record, second(at));
        self
    }

    fn then(&self, offsets: Range<i64>, committed_at: i64, sampled_at: i64) -> Self {
        let mut next = backlog(self.partition.index.0, offsets, committed_at, sampled_at);
        next.inherit(self);
        next
    }
}

fn seconds(backlogs: &[Backlog], sampled_at: i64, scraped_at: i64) -> Option<u64> {
    Some(
        TimeLag::new(backlogs, second(sampled_at))?
            .at(second(scraped_at))
            .as_secs(),
    )
}

#[test]
fn lag_grows_between_samples_only_for_a_group_that_has_stopped() {
    let stopped = backlog(0, 5..9, 100, 130).finds(&record(101), 130);
    let running = backlog(0, 5..9, 129, 130).finds(&record(128), 130);
    let idle_until_now = backlog(0, 5..9, 10, 130).finds(&record(129), 130);

    assert_eq!(seconds(&[stopped], 130, 160), Some(59));
    assert_eq!(seconds(&[running], 130, 160), Some(2));
    assert_eq!(seconds(&[idle_until_now], 130, 160), Some(1));
}

#[test]
fn group_that_commits_the_same_offset_again_has_stopped_and_needs_no_lookup() {
    let paused = backlog(0, 5..9, 100, 101)
        .finds(&record(100), 101)
        .then(5..20, 130, 131);

    assert_eq!(paused.position(), None);
    assert_eq!(seconds(&[paused], 131, 160), Some(60));
}

#[test]
fn second_scraper_does_not_make_a_running_group_look_stopped() {
    let running = backlog(0, 5..9, 100, 101)
        .finds(&record(100), 101)
        .then(5..20, 100, 103);

    assert_eq!(seconds(&[running], 103, 161), Some(3));
}

#[test]
fn removed_records_count_from_the_last_commit() {
    let compacted = NextRecord {
        is_after_gap: true,
        ..record(155)
    };

    assert_eq!(
        seconds(&[backlog(0, 5..9, 100, 160).finds(&compacted, 160)], 160, 160),
        Some(60)
    );
}

#[test]
fn markers_are_no_lag_and_are_not_read_again() {
    let markers = backlog(0, 5..6, 100, 160).finds(&NextRecord::default(), 160);
    let longer = markers.then(5..7, 100, 175);

    assert_eq!(markers.position(), None);
    assert_eq!(seconds(&[markers], 160, 160), Some(0));
    assert_eq!(longer.position().unwrap().1, Offset(6));
    assert_eq!(seconds(&[longer.finds(&record(170), 175)], 175, 175), Some(5));
}

#[test]
fn record_of_an_open_transaction_is_lag_until_it_is_aborted() {
    let undecided = NextRecord {
        is_undecided: true,
        ..record(100)
    };
    let open = backlog(0, 5..6, 90, 130).finds(&undecided, 130);
    let aborted = open.then(5..7, 90, 160).finds(&NextRecord::default(), 160);

    assert_eq!(seconds(&[open], 130, 130), Some(30));
    assert_eq!(seconds(&[aborted], 160, 160), Some(0));
}

#[test]
fn timestamp_in_the_future_counts_from_its_lookup() {
    let stopped = backlog(0, 5..9, 100, 160)
        .finds(&record(900), 160)
        .then(5..9, 100, 190);

    assert_eq!(seconds(&[stopped], 190, 200), Some(40));
}

#[test]
fn record_from_the_future_ages_while_its_transaction_is_open() {
    let undecided = NextRecord {
        is_undecided: true,
        ..record(2_000)
    };
    let first = backlog(0, 5..9, 100, 100).finds(&undecided, 100);

    let later = first.then(5..9, 100, 160).finds(&undecided, 160);

    assert_eq!(seconds(&[later], 160, 160), Some(60));
}

#[test]
fn record_without_a_timestamp_counts_from_the_last_commit() {
    assert_eq!(
        seconds(&[backlog(0, 5..9, 100, 160).finds(&record(-1), 160)], 160, 160),
        Some(60)
    );
}

#[test]
fn partition_that_awaits_its_turn_keeps_its_last_lag_for_a_while() {
    let moved = [backlog(0, 5..9, 100, 100)
        .finds(&record(70), 100)
        .then(8..20, 130, 130)];

    assert_eq!(seconds(&moved, 130, 130), Some(30));
    assert_eq!(seconds(&moved, 800, 800), None);
}

#[test]
fn unknown_partition_hides_no_known_lag_and_is_never_taken_for_none() {
    let unknown = || backlog(1, 0..1, 100, 100);
    let behind = backlog(0, 5..9, 100, 100).finds(&record(70), 100);
    let at_marker = backlog(0, 5..6, 100, 100).finds(&NextRecord::default(), 100);

    assert_eq!(seconds(&[behind, unknown()], 100, 100), Some(30));
    assert_eq!(seconds(&[at_marker, unknown()], 100, 100), None);
}

#[test]
fn positions_that_the_leader_did_not_reach_come_before_those_that_succeeded_or_failed() {
    let tried = |index, result, at| backlog(index, 1..9, 0, 0).finds(&result, at).then(2..9, 0, 40);
    let backlogs = [
        tried(0, record(0), 30),
        tried(1, failure(ErrorCode::REQUEST_TIMED_OUT), 20),
        tried(2, record(0), 10),
        tried(3, failure(NOT_TRIED), 30),
    ];

    let chosen = positions_to_look_up(backlogs.iter(), 3);

    assert_eq!(Vec::from_iter(chosen.iter().map(|(id, _)| id.index.0)), [3, 2, 1]);
}
