//! Tests of writing transaction markers, and of requests that arrive meanwhile.

use coordinator_shard::{TOMBSTONES_BYTES_MAX, WriteError, WriteOutcome};
use ids::LeaderEpoch;

use crate::TransactionVersion::{Two, Zero};
use crate::TxnResult::{Abort, Commit};
use crate::testing::{Fixture, ID, add, add_with_mode, end, init, partitions};
use crate::{AddMode, InitProducerId, Refusal, Request, TxnNotice, TxnResponse, TxnTimeout};

const ADDED: Option<Result<TxnResponse, Refusal>> = Some(Ok(TxnResponse::MissingPartitions(Vec::new())));

#[test]
fn no_response_or_marker_is_sent_before_the_prepare_record_is_committed() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    let to = fixture.send(end(producer, Commit, Two));
    assert_eq!(
        (
            fixture.response(to),
            fixture.marker_requests.len(),
            fixture.state()
        ),
        (None, 0, "Ongoing")
    );

    fixture.commit_writes();
    assert_eq!(
        fixture.response(to),
        Some(Ok(TxnResponse::Producer(producer.bumped())))
    );
    let marker_request = &fixture.marker_requests[0];
    assert_eq!(
        (marker_request.marker.producer, marker_request.marker.txn_result),
        (producer.bumped(), Commit)
    );
    assert_eq!(marker_request.partitions, partitions(&[0, 1]));

    fixture.drain();
    assert_eq!(fixture.state(), "CompleteCommit");
}

#[test]
fn a_marker_is_sent_again_until_it_is_written_and_only_where_it_is_missing() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    fixture.end(producer, Abort, Two).unwrap();
    for _ in 0..100 {
        fixture.write_markers_except(&[1]);
        fixture.advance(250);
        assert_eq!(fixture.marker_requests[0].partitions, partitions(&[1]));
    }
    assert_eq!(
        fixture.describe().unwrap().partitions,
        partitions(&[1]).into_iter().collect()
    );
    let stuck = fixture
        .notices
        .iter()
        .filter(|notice| matches!(notice, TxnNotice::Stuck(..)));
    assert_eq!(stuck.count(), 1);

    fixture.drain();
    assert_eq!(fixture.state(), "CompleteAbort");
}

#[test]
fn a_new_coordinator_resends_all_markers_with_its_own_epoch() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    fixture.end(producer, Commit, Two).unwrap();
    fixture.write_markers_except(&[1]);

    let mut next = fixture.fail_over();
    assert_eq!(next.marker_requests[0].partitions, partitions(&[0, 1]));
    assert_eq!(next.marker_requests[0].marker.coordinator_epoch, LeaderEpoch(4));
    assert_eq!(
        next.end(producer, Commit, Two),
        Err(Refusal::ConcurrentTransactions)
    );
    next.drain();
    assert_eq!(next.end(producer, Commit, Two), Ok(producer.bumped()));
    assert_eq!(next.end(producer, Abort, Two), Err(Refusal::InvalidState));
}

#[test]
fn the_next_transaction_waits_for_the_markers_and_is_written_with_the_completion() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    let next = fixture.end(producer, Commit, Two).unwrap();
    let reply_ids = [fixture.send(add(next, &[1])), fixture.send(add(next, &[2]))];
    assert!(fixture.pending.is_empty());

    fixture.write_markers_except(&[]);
    assert_eq!((fixture.pending.len(), fixture.response(reply_ids[0])), (3, None));
    fixture.commit_writes();
    assert_eq!(reply_ids.map(|to| fixture.response(to)), [ADDED, ADDED]);
    assert_eq!(
        fixture.describe().unwrap().partitions,
        partitions(&[1, 2]).into_iter().collect()
    );
}

#[test]
fn a_deferred_request_times_out() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    let next = fixture.end(producer, Commit, Two).unwrap();
    let to = fixture.send(add(next, &[1]));
    fixture.advance(99);
    assert_eq!(fixture.response(to), None);
    fixture.advance(1);
    assert_eq!(fixture.response(to), Some(Err(Refusal::ConcurrentTransactions)));
    fixture.drain();
    assert_eq!(fixture.state(), "CompleteCommit");
}

/// librdkafka ends a transaction even if none of its partitions was added, and INVALID_TXN_STATE is fatal for it.
#[test]
fn a_transaction_that_waits_for_the_previous_commit_can_be_aborted() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    fixture.end(producer, Commit, Zero).unwrap();
    fixture.send(add_with_mode(producer, &[0], AddMode::Add(Zero)));
    fixture.advance(100);

    assert_eq!(
        fixture.end(producer, Abort, Zero),
        Err(Refusal::ConcurrentTransactions)
    );
    assert_eq!(fixture.marker_requests[0].marker.txn_result, Commit);
    fixture.drain();
    assert_eq!(fixture.state(), "CompleteCommit");
    assert_eq!(fixture.end(producer, Abort, Zero), Ok(producer));
    assert!(fixture.marker_requests.is_empty());
    assert_eq!(fixture.state(), "CompleteAbort");
    assert_eq!(fixture.end(producer, Abort, Zero), Ok(producer));
}

#[test]
fn a_transaction_whose_start_was_not_written_can_be_aborted() {
    let mut fixture = Fixture::new();
    let producer = fixture.init(None).unwrap();
    fixture.send(add_with_mode(producer, &[0], AddMode::Add(Zero)));
    fixture.complete_write(WriteOutcome::Failed(WriteError::NotEnoughReplicas));

    assert_eq!(fixture.end(producer, Abort, Zero), Ok(producer));
}

#[test]
fn an_abort_that_may_mean_the_committed_transaction_is_rejected() {
    let mut fixture = Fixture::new();
    let producer = fixture.init(None).unwrap();
    fixture
        .call(add_with_mode(producer, &[0], AddMode::Add(Zero)))
        .unwrap();
    fixture.end(producer, Commit, Zero).unwrap();
    fixture
        .call(add_with_mode(producer, &[0], AddMode::VerifyOnly))
        .unwrap_err();
    assert_eq!(fixture.end(producer, Abort, Zero), Err(Refusal::InvalidState));

    // The retried commit shows that the request before it was a late duplicate.
    fixture.send(add_with_mode(producer, &[0], AddMode::Add(Zero)));
    fixture.advance(100);
    fixture.end(producer, Commit, Zero).unwrap_err();
    fixture.drain();
    assert_eq!(fixture.end(producer, Abort, Zero), Err(Refusal::InvalidState));
}

/// If they were deferred behind the next transaction's first request, they would apply to that transaction, which has
/// the same epoch.
#[test]
fn late_requests_of_a_producer_that_keeps_its_epoch_are_not_deferred() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    fixture.end(producer, Commit, Zero).unwrap();
    fixture.send(add_with_mode(producer, &[0], AddMode::Add(Zero)));
    assert_eq!(
        fixture.end(producer, Commit, Zero),
        Err(Refusal::ConcurrentTransactions)
    );
    assert_eq!(
        fixture.call(add_with_mode(producer, &[0], AddMode::VerifyOnly)),
        Err(Refusal::ConcurrentTransactions)
    );
    fixture.drain();
    assert_eq!(fixture.state(), "Ongoing");
}

#[test]
fn add_partitions_succeeds_only_after_its_record_is_committed() {
    let mut fixture = Fixture::new();
    let producer = fixture.init(None).unwrap();
    let requested = [
        add(producer, &[0]),
        add(producer, &[0]),
        add_with_mode(producer, &[0], AddMode::VerifyOnly),
    ];
    let requested = requested.map(|request| fixture.send(request));
    assert_eq!(fixture.pending.len(), 1);

    fixture.complete_write(WriteOutcome::Failed(WriteError::NotEnoughReplicas));
    for to in requested {
        assert_eq!(
            fixture.response(to),
            Some(Err(Refusal::WriteFailed(WriteError::NotEnoughReplicas)))
        );
    }
    let verified = fixture.call(add_with_mode(producer, &[0], AddMode::VerifyOnly));
    assert_eq!(verified, Ok(TxnResponse::MissingPartitions(partitions(&[0]))));
}

#[test]
fn a_failed_complete_record_is_retried_without_resending_markers() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    let next = fixture.end(producer, Commit, Two).unwrap();
    fixture.send(add(next, &[5]));
    fixture.write_markers_except(&[]);
    fixture.complete_write(WriteOutcome::Failed(WriteError::NotEnoughReplicas));
    fixture.complete_write(WriteOutcome::Failed(WriteError::NotEnoughReplicas));
    assert_eq!(fixture.state(), "PrepareCommit");

    fixture.advance(100);
    fixture.commit_writes();
    assert_eq!(
        (fixture.state(), fixture.marker_requests.len()),
        ("CompleteCommit", 0)
    );
}

#[test]
fn a_timed_out_prepare_write_applies_once_committed() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    let to = fixture.send(end(producer, Commit, Two));
    fixture.complete_write(WriteOutcome::TimedOut);
    assert_eq!(
        fixture.response(to),
        Some(Err(Refusal::WriteFailed(WriteError::NotEnoughReplicas)))
    );

    fixture.advance(100_000);
    assert_eq!(fixture.pending.len(), 1, "no timeout aborts behind it");
    fixture.drain();
    assert_eq!(fixture.end(producer, Commit, Two), Ok(producer.bumped()));
}

#[test]
fn a_transaction_is_aborted_after_its_timeout_unless_an_external_coordinator_ends_it() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    fixture.advance(30_000);
    fixture.call(add(producer, &[2])).unwrap();
    fixture.advance(39_999);
    assert!(fixture.pending.is_empty());
    fixture.advance(1);
    fixture.drain();
    assert_eq!(fixture.state(), "CompleteAbort");
    assert_eq!(
        fixture.call(add(producer, &[2])),
        Err(Refusal::TransactionTimedOut)
    );

    let (timeout, expected) = (TxnTimeout::Never, None);
    fixture
        .call(Request::Init(ID.into(), InitProducerId { timeout, expected }))
        .unwrap();
    fixture.call(add(producer.bumped().bumped(), &[0])).unwrap();
    fixture.advance(u64::from(i32::MAX.unsigned_abs()) + 20_000);
    assert_eq!((fixture.pending.len(), fixture.state()), (0, "Ongoing"));
}

#[test]
fn unused_transactional_ids_expire_in_small_batches() {
    let mut fixture = Fixture::new();
    for number in 0..2_000 {
        fixture.call(init(&format!("id-{number}"), None)).unwrap();
    }
    fixture.advance(3_600_000);
    fixture.init(None).unwrap();
    fixture.advance(3_600_000);

    let sizes = fixture
        .pending
        .iter()
        .map(|(_, records)| records.iter().map(|record| 32 + record.id.as_str().len()).sum());
    assert!(fixture.pending.len() > 1 && sizes.into_iter().all(|size: usize| size <= TOMBSTONES_BYTES_MAX));
    // A producer that returns meanwhile is treated as new, and its ID is kept.
    let back = fixture.call(init("id-7", None));
    assert!(matches!(back, Ok(TxnResponse::Producer(producer)) if producer.epoch == 0));
    let Ok(TxnResponse::Listing(left)) = fixture.fail_over().call(Request::List) else {
        panic!("no list")
    };
    assert_eq!(
        left.iter().map(|listed| listed.id.as_str()).collect::<Vec<_>>(),
        ["id-7", ID]
    );
}
