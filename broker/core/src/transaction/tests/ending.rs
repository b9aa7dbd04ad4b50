//! From a decision to its last marker, and what comes meanwhile.

use ids::LeaderEpoch;

use super::bench::{Bench, ID, add, adding, end, init, partitions};
use crate::shard::{Outcome, TOMBSTONES_BYTES_MAX, Unwritten};
use crate::transaction::Decision::{Abort, Commit};
use crate::transaction::Version::{Two, Zero};
use crate::transaction::{Adding, Answer, Init, Notice, Refusal, Request, Timeout};

const ADDED: Option<Result<Answer, Refusal>> = Some(Ok(Answer::Absent(Vec::new())));

#[test]
fn neither_answer_nor_marker_leaves_before_the_decision_is_committed() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    let to = bench.ask(end(producer, Commit, Two));
    assert_eq!(
        (bench.answer(to), bench.markings.len(), bench.state()),
        (None, 0, "Ongoing")
    );

    bench.written();
    assert_eq!(bench.answer(to), Some(Ok(Answer::Producer(producer.bumped()))));
    let marking = &bench.markings[0];
    assert_eq!(
        (marking.marker.producer, marking.marker.decision),
        (producer.bumped(), Commit)
    );
    assert_eq!(marking.partitions, partitions(&[0, 1]));

    bench.settle();
    assert_eq!(bench.state(), "CompleteCommit");
}

#[test]
fn a_marker_is_sent_again_until_it_is_written_and_only_where_it_is_missing() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    bench.end(producer, Abort, Two).unwrap();
    for _ in 0..100 {
        bench.marked_but(&[1]);
        bench.pass(250);
        assert_eq!(bench.markings[0].partitions, partitions(&[1]));
    }
    assert_eq!(
        bench.described().unwrap().partitions,
        partitions(&[1]).into_iter().collect()
    );
    let stuck = bench
        .notices
        .iter()
        .filter(|notice| matches!(notice, Notice::Stuck(..)));
    assert_eq!(stuck.count(), 1);

    bench.settle();
    assert_eq!(bench.state(), "CompleteAbort");
}

#[test]
fn the_next_coordinator_sends_all_markers_of_what_was_decided_under_its_own_epoch() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    bench.end(producer, Commit, Two).unwrap();
    bench.marked_but(&[1]);

    let mut next = bench.successor();
    assert_eq!(next.markings[0].partitions, partitions(&[0, 1]));
    assert_eq!(next.markings[0].marker.coordinator_epoch, LeaderEpoch(4));
    assert_eq!(next.end(producer, Commit, Two), Err(Refusal::Concurrent));
    next.settle();
    assert_eq!(next.end(producer, Commit, Two), Ok(producer.bumped()));
    assert_eq!(next.end(producer, Abort, Two), Err(Refusal::InvalidState));
}

#[test]
fn the_next_transaction_waits_for_the_markers_and_is_written_with_the_completion() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    let next = bench.end(producer, Commit, Two).unwrap();
    let asked = [bench.ask(add(next, &[1])), bench.ask(add(next, &[2]))];
    assert!(bench.pending.is_empty());

    bench.marked_but(&[]);
    assert_eq!((bench.pending.len(), bench.answer(asked[0])), (3, None));
    bench.written();
    assert_eq!(asked.map(|to| bench.answer(to)), [ADDED, ADDED]);
    assert_eq!(
        bench.described().unwrap().partitions,
        partitions(&[1, 2]).into_iter().collect()
    );
}

#[test]
fn it_waits_no_longer_than_is_configured() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    let next = bench.end(producer, Commit, Two).unwrap();
    let to = bench.ask(add(next, &[1]));
    bench.pass(99);
    assert_eq!(bench.answer(to), None);
    bench.pass(1);
    assert_eq!(bench.answer(to), Some(Err(Refusal::Concurrent)));
    bench.settle();
    assert_eq!(bench.state(), "CompleteCommit");
}

/// Held behind the next transaction's first request, they would count for that one: it has the same epoch.
#[test]
fn late_requests_of_a_producer_that_keeps_its_epoch_are_not_held() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    bench.end(producer, Commit, Zero).unwrap();
    bench.ask(adding(producer, &[0], Adding::Adds(Zero)));
    assert_eq!(bench.end(producer, Commit, Zero), Err(Refusal::Concurrent));
    assert_eq!(
        bench.told(adding(producer, &[0], Adding::VerifiesOnly)),
        Err(Refusal::Concurrent)
    );
    bench.settle();
    assert_eq!(bench.state(), "Ongoing");
}

#[test]
fn nobody_is_told_that_a_partition_is_added_before_that_is_committed() {
    let mut bench = Bench::new();
    let producer = bench.init(None).unwrap();
    let asked = [
        add(producer, &[0]),
        add(producer, &[0]),
        adding(producer, &[0], Adding::VerifiesOnly),
    ];
    let asked = asked.map(|request| bench.ask(request));
    assert_eq!(bench.pending.len(), 1);

    bench.outcome(Outcome::Refused(Unwritten::Unavailable));
    for to in asked {
        assert_eq!(
            bench.answer(to),
            Some(Err(Refusal::Unwritten(Unwritten::Unavailable)))
        );
    }
    let verified = bench.told(adding(producer, &[0], Adding::VerifiesOnly));
    assert_eq!(verified, Ok(Answer::Absent(partitions(&[0]))));
}

#[test]
fn a_completion_that_the_log_refuses_is_written_again_without_further_markers() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    let next = bench.end(producer, Commit, Two).unwrap();
    bench.ask(add(next, &[5]));
    bench.marked_but(&[]);
    bench.outcome(Outcome::Refused(Unwritten::Unavailable));
    bench.outcome(Outcome::Refused(Unwritten::Unavailable));
    assert_eq!(bench.state(), "PrepareCommit");

    bench.pass(100);
    bench.written();
    assert_eq!((bench.state(), bench.markings.len()), ("CompleteCommit", 0));
}

#[test]
fn a_decision_that_nobody_waited_for_counts_when_it_is_committed() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    let to = bench.ask(end(producer, Commit, Two));
    bench.outcome(Outcome::Overdue);
    assert_eq!(
        bench.answer(to),
        Some(Err(Refusal::Unwritten(Unwritten::Unavailable)))
    );

    bench.pass(100_000);
    assert_eq!(bench.pending.len(), 1, "no timeout aborts behind it");
    bench.settle();
    assert_eq!(bench.end(producer, Commit, Two), Ok(producer.bumped()));
}

#[test]
fn a_transaction_is_aborted_after_its_timeout_unless_an_external_coordinator_ends_it() {
    let mut bench = Bench::new();
    let producer = bench.begun();
    bench.pass(30_000);
    bench.told(add(producer, &[2])).unwrap();
    bench.pass(39_999);
    assert!(bench.pending.is_empty());
    bench.pass(1);
    bench.settle();
    assert_eq!(bench.state(), "CompleteAbort");
    assert_eq!(bench.told(add(producer, &[2])), Err(Refusal::Fenced));
    assert_eq!(bench.end(producer, Commit, Zero), Err(Refusal::Fenced));
    assert_eq!(bench.end(producer, Commit, Two), Err(Refusal::InvalidState));

    let (timeout, expected) = (Timeout::Never, None);
    bench
        .told(Request::Init(ID.into(), Init { timeout, expected }))
        .unwrap();
    bench.told(add(producer.bumped().bumped(), &[0])).unwrap();
    bench.pass(u64::from(i32::MAX.unsigned_abs()) + 20_000);
    assert_eq!((bench.pending.len(), bench.state()), (0, "Ongoing"));
}

#[test]
fn ids_that_are_not_used_go_in_batches_that_any_log_takes() {
    let mut bench = Bench::new();
    for number in 0..2_000 {
        bench.told(init(&format!("id-{number}"), None)).unwrap();
    }
    bench.pass(3_600_000);
    bench.init(None).unwrap();
    bench.pass(3_600_000);

    let sizes = bench
        .pending
        .iter()
        .map(|(_, records)| records.iter().map(|record| 32 + record.id.as_str().len()).sum());
    assert!(1 < bench.pending.len() && sizes.into_iter().all(|size: usize| size <= TOMBSTONES_BYTES_MAX));
    // Who comes back meanwhile is a new producer, and stays.
    let back = bench.told(init("id-7", None));
    assert!(matches!(back, Ok(Answer::Producer(producer)) if producer.epoch == 0));
    let Ok(Answer::Listed(left)) = bench.successor().told(Request::List) else {
        panic!("no list")
    };
    assert_eq!(
        left.iter().map(|listed| listed.id.as_str()).collect::<Vec<_>>(),
        ["id-7", ID]
    );
}
