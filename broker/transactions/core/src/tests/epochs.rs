//! Tests of producer epochs: fencing, retried requests and epoch exhaustion.

use coordinator_shard::{WriteError, WriteOutcome};
use ids::ProducerId;

use crate::TransactionVersion::{Two, Zero};
use crate::TxnResult::{Abort, Commit};
use crate::testing::{Fixture, ID, add, add_with_mode, end, init};
use crate::{AddMode, ProducerIdAndEpoch, Refusal, Request, TxnResponse};

const LAST: i16 = i16::MAX - 1;
const NEXT: ProducerIdAndEpoch = ProducerIdAndEpoch {
    id: ProducerId(101),
    epoch: 0,
};

#[test]
fn a_new_producer_aborts_its_predecessors_transaction() {
    let mut fixture = Fixture::new();
    let old = fixture.begin_txn();
    assert_eq!(fixture.init(None), Err(Refusal::ConcurrentTransactions));
    assert_eq!(fixture.marker_requests[0].marker.producer, old.bumped());

    let again = fixture.send(init(ID, None));
    fixture.drain();
    assert_eq!(
        fixture.response(again),
        Some(Ok(TxnResponse::Producer(old.bumped().bumped())))
    );
    for version in [Zero, Two] {
        assert_eq!(fixture.end(old, Abort, version), Err(Refusal::ProducerFenced));
    }
    assert_eq!(fixture.init(Some(old)), Err(Refusal::ProducerFenced));
    assert_eq!(fixture.init(Some(old.bumped())), Err(Refusal::ProducerFenced));
}

#[test]
fn a_fenced_producer_does_not_abort_the_transaction_of_its_successor() {
    let mut fixture = Fixture::new();
    let old = fixture.init(None).unwrap();
    fixture.begin_txn();
    assert_eq!(fixture.init(Some(old)), Err(Refusal::ProducerFenced));
    assert_eq!(fixture.state(), "Ongoing");
}

#[test]
fn a_producer_that_fences_itself_continues_at_every_transaction_version() {
    for level in [Zero, Two] {
        let mut fixture = Fixture::new();
        fixture.level = level;
        let producer = fixture.begin_txn();
        assert_eq!(fixture.init(Some(producer)), Err(Refusal::ConcurrentTransactions));
        fixture.drain();
        assert_eq!(fixture.init(Some(producer)), Ok(producer.bumped()));
    }
}

#[test]
fn a_retried_epoch_bump_succeeds_after_a_failover() {
    let mut fixture = Fixture::new();
    let producer = fixture.init(None).unwrap();
    assert_eq!(fixture.init(Some(producer)), Ok(producer.bumped()));

    assert_eq!(fixture.fail_over().init(Some(producer)), Ok(producer.bumped()));
}

#[test]
fn a_timed_out_producer_continues_at_every_transaction_version() {
    for level in [Zero, Two] {
        let mut fixture = Fixture::new();
        fixture.level = level;
        let producer = fixture.begin_txn();
        fixture.advance(70_000);
        fixture.drain();
        let mut next = fixture.fail_over();

        for (result, version) in [(Commit, Zero), (Commit, Two), (Abort, Zero)] {
            assert_eq!(
                next.end(producer, result, version),
                Err(Refusal::TransactionTimedOut)
            );
        }
        assert_eq!(next.end(producer, Abort, Two), Ok(producer.bumped()));
        assert_eq!(next.init(Some(producer)), Ok(producer.bumped()));
    }
}

#[test]
fn a_timed_out_producer_is_fenced_by_its_successor() {
    let mut fixture = Fixture::new();
    let old = fixture.begin_txn();
    fixture.advance(70_000);
    fixture.drain();

    fixture.init(None).unwrap();

    for given in [old, old.bumped()] {
        assert_eq!(fixture.end(given, Abort, Two), Err(Refusal::ProducerFenced));
        assert_eq!(fixture.init(Some(given)), Err(Refusal::ProducerFenced));
    }
}

#[test]
fn a_producer_is_fenced_as_soon_as_its_successor_has_aborted_its_transaction() {
    let mut fixture = Fixture::new();
    let old = fixture.begin_txn();
    assert_eq!(fixture.init(None), Err(Refusal::ConcurrentTransactions));
    fixture.drain();
    let mut next = fixture.fail_over();

    for result in [Commit, Abort] {
        assert_eq!(next.end(old, result, Two), Err(Refusal::ProducerFenced));
    }
    assert_eq!(next.init(Some(old)), Err(Refusal::ProducerFenced));
}

#[test]
fn a_repeated_end_in_the_same_epoch_succeeds_only_after_a_write() {
    let mut fixture = Fixture::new();
    let producer = fixture.begin_txn();
    fixture.end(producer, Commit, Zero).unwrap();
    fixture.drain();

    let again = fixture.send(end(producer, Commit, Zero));

    assert_eq!(fixture.response(again), None);
    fixture.commit_writes();
    assert_eq!(fixture.response(again), Some(Ok(TxnResponse::Producer(producer))));
}

/// BC-107
#[test]
fn retries_while_the_log_is_down_do_not_consume_epochs() {
    for failure in [
        WriteOutcome::Failed(WriteError::NotEnoughReplicas),
        WriteOutcome::TimedOut,
    ] {
        let mut fixture = Fixture::new();
        let producer = fixture.begin_txn();
        for _ in 0..200 {
            let to = fixture.send(init(ID, None));
            if fixture.response(to).is_none() {
                fixture.complete_write(failure);
            }
            assert!(matches!(
                fixture.response(to),
                Some(Err(Refusal::ConcurrentTransactions | Refusal::WriteFailed(_)))
            ));
        }
        fixture.commit_writes();
        fixture.send(init(ID, None));
        fixture.drain();
        let reported = fixture.describe().unwrap().producer;
        assert!(
            producer.epoch < reported.epoch && reported.epoch <= producer.epoch + 2,
            "{reported:?}"
        );
    }
}

#[test]
fn the_next_producer_id_is_in_the_prepare_record_and_survives_failover() {
    let (mut fixture, producer) = Fixture::at_epoch(LAST);
    fixture.call(add(producer, &[0])).unwrap();
    assert_eq!(fixture.end(producer, Commit, Two), Ok(NEXT));

    let mut next = fixture.fail_over();
    let marker_producer = next.marker_requests[0].marker.producer;
    assert_eq!(
        (marker_producer.id, marker_producer.epoch),
        (producer.id, i16::MAX)
    );
    assert_eq!(
        next.end(producer, Commit, Two),
        Err(Refusal::ConcurrentTransactions)
    );
    next.drain();

    let mut last = next.fail_over();
    assert_eq!(last.end(producer, Commit, Two), Ok(NEXT));
    assert_eq!(
        last.call(add(producer, &[0])),
        Err(Refusal::InvalidProducerIdMapping)
    );
    assert!(last.call(add(NEXT, &[0])).is_ok());
}

#[test]
fn the_first_transaction_of_the_next_id_waits_for_the_markers_of_the_last() {
    let (mut fixture, producer) = Fixture::at_epoch(LAST);
    fixture.call(add(producer, &[0])).unwrap();
    fixture.end(producer, Commit, Two).unwrap();
    let requested = [fixture.send(add(NEXT, &[1])), fixture.send(end(NEXT, Abort, Two))];
    fixture.drain();
    assert!(requested.iter().all(|to| fixture.response(*to).unwrap().is_ok()));
}

#[test]
fn no_producer_is_ever_given_the_last_epoch() {
    let (mut fixture, producer) = Fixture::at_epoch(LAST);
    fixture.call(add(producer, &[0])).unwrap();
    fixture.advance(70_000);
    fixture.drain();
    assert_eq!(fixture.end(producer, Abort, Two), Ok(NEXT), "after a timeout");

    let (mut fixture, producer) = Fixture::at_epoch(LAST);
    assert_eq!(fixture.init(Some(producer)), Ok(NEXT));
    assert_eq!(fixture.init(Some(producer)), Ok(NEXT), "retried");
    assert_eq!(fixture.init(None), Ok(NEXT.bumped()));
    assert_eq!(fixture.init(Some(producer)), Err(Refusal::ProducerFenced));
}

#[test]
fn without_an_available_producer_id_the_state_does_not_change() {
    let (mut fixture, producer) = Fixture::at_epoch(LAST);
    fixture.next_id = None;
    fixture.call(add(producer, &[0])).unwrap();
    assert_eq!(fixture.end(producer, Commit, Two), Err(Refusal::NoProducerId));
    assert_eq!(fixture.call(init("new", None)), Err(Refusal::NoProducerId));
    assert_eq!(fixture.state(), "Ongoing");
    fixture.next_id = Some(101);
    assert_eq!(fixture.end(producer, Commit, Two), Ok(NEXT));
}

#[test]
fn a_producer_id_is_consumed_only_when_it_is_assigned() {
    let mut fixture = Fixture::new();
    fixture.call(Request::List).unwrap();
    let producer = fixture.begin_txn();
    fixture.end(producer, Commit, Two).unwrap();
    fixture.drain();
    fixture.init(None).unwrap();
    assert_eq!(fixture.next_id, Some(101));
}

/// A version 0 transaction does not bump the epoch, so the previous epoch belongs to the fenced producer. If its EndTxn
/// counted as a retry, it would get its successor's epoch. Leaders would then drop its records as duplicates, and it
/// would commit nothing.
#[test]
fn a_fenced_version_2_producer_does_not_get_the_epoch_of_a_version_0_successor() {
    let mut fixture = Fixture::new();
    let fenced = fixture.init(None).unwrap();
    let successor = fixture.init(None).unwrap();
    fixture
        .call(add_with_mode(successor, &[0], AddMode::Add(Zero)))
        .unwrap();
    fixture.call(end(successor, Abort, Zero)).unwrap();
    fixture.drain();

    let response = fixture.call(end(fenced, Abort, Two));

    assert_eq!(response, Err(Refusal::ProducerFenced));
}
