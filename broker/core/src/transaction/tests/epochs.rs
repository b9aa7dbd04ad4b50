//! Who the producer of an id is: fencing, repeated requests, and epochs that run out.

use ids::ProducerId;

use super::bench::{Bench, ID, add, adding, end, init};
use crate::shard::{Outcome, Unwritten};
use crate::transaction::Decision::{Abort, Commit};
use crate::transaction::Version::{Two, Zero};
use crate::transaction::{Adding, Answer, Producer, Refusal, Request};

const LAST: i16 = i16::MAX - 1;
const NEXT: Producer = Producer {
    id: ProducerId(101),
    epoch: 0,
};

#[test]
fn a_new_producer_aborts_what_the_one_before_has_begun() {
    let mut bench = Bench::new();
    let old = bench.begun();
    assert_eq!(bench.init(None), Err(Refusal::Concurrent));
    assert_eq!(bench.markings[0].marker.producer, old.bumped());

    let again = bench.ask(init(ID, None));
    bench.settle();
    assert_eq!(
        bench.answer(again),
        Some(Ok(Answer::Producer(old.bumped().bumped())))
    );
    for version in [Zero, Two] {
        assert_eq!(bench.end(old, Abort, version), Err(Refusal::Fenced));
    }
    assert_eq!(bench.init(Some(old)), Err(Refusal::Fenced));
    assert_eq!(bench.init(Some(old.bumped())), Err(Refusal::Fenced));
}

#[test]
fn a_fenced_producer_does_not_abort_the_transaction_of_its_successor() {
    let mut bench = Bench::new();
    let old = bench.init(None).unwrap();
    bench.begun();
    assert_eq!(bench.init(Some(old)), Err(Refusal::Fenced));
    assert_eq!(bench.state(), "Ongoing");
}

#[test]
fn a_producer_that_fences_itself_goes_on_at_every_level() {
    for level in [Zero, Two] {
        let mut bench = Bench::new();
        bench.level = level;
        let producer = bench.begun();
        assert_eq!(bench.init(Some(producer)), Err(Refusal::Concurrent));
        bench.settle();
        assert_eq!(bench.init(Some(producer)), Ok(producer.bumped()));
    }
}

#[test]
fn a_producer_whose_transaction_timed_out_goes_on_only_at_level_two() {
    for (level, goes_on) in [(Zero, false), (Two, true)] {
        let mut bench = Bench::new();
        bench.level = level;
        let producer = bench.begun();
        bench.pass(70_000);
        bench.settle();
        assert_eq!(bench.successor().init(Some(producer)).is_ok(), goes_on);
    }
}

/// BC-107
#[test]
fn attempts_while_the_log_is_down_take_no_epochs() {
    for trouble in [Outcome::Refused(Unwritten::Unavailable), Outcome::Overdue] {
        let mut bench = Bench::new();
        let producer = bench.begun();
        for _ in 0..200 {
            let to = bench.ask(init(ID, None));
            if bench.answer(to).is_none() {
                bench.outcome(trouble);
            }
            assert!(matches!(
                bench.answer(to),
                Some(Err(Refusal::Concurrent | Refusal::Unwritten(_)))
            ));
        }
        bench.written();
        bench.ask(init(ID, None));
        bench.settle();
        let told = bench.described().unwrap().producer;
        assert!(
            producer.epoch < told.epoch && told.epoch <= producer.epoch + 2,
            "{told:?}"
        );
    }
}

#[test]
fn the_next_producer_id_is_in_the_decision_and_survives_its_coordinator() {
    let (mut bench, producer) = Bench::at_epoch(LAST);
    bench.told(add(producer, &[0])).unwrap();
    assert_eq!(bench.end(producer, Commit, Two), Ok(NEXT));

    let mut next = bench.successor();
    let marked = next.markings[0].marker.producer;
    assert_eq!((marked.id, marked.epoch), (producer.id, i16::MAX));
    assert_eq!(next.end(producer, Commit, Two), Err(Refusal::Concurrent));
    next.settle();

    let mut last = next.successor();
    assert_eq!(last.end(producer, Commit, Two), Ok(NEXT));
    assert_eq!(last.told(add(producer, &[0])), Err(Refusal::OtherProducerId));
    assert!(last.told(add(NEXT, &[0])).is_ok());
}

#[test]
fn the_first_transaction_of_the_next_id_waits_for_the_markers_of_the_last() {
    let (mut bench, producer) = Bench::at_epoch(LAST);
    bench.told(add(producer, &[0])).unwrap();
    bench.end(producer, Commit, Two).unwrap();
    let asked = [bench.ask(add(NEXT, &[1])), bench.ask(end(NEXT, Abort, Two))];
    bench.settle();
    assert!(asked.iter().all(|to| bench.answer(*to).unwrap().is_ok()));
}

#[test]
fn no_producer_is_ever_given_the_last_epoch() {
    let (mut bench, producer) = Bench::at_epoch(LAST);
    bench.told(add(producer, &[0])).unwrap();
    bench.pass(70_000);
    bench.settle();
    assert_eq!(bench.end(producer, Abort, Two), Ok(NEXT), "after a timeout");

    let (mut bench, producer) = Bench::at_epoch(LAST);
    assert_eq!(bench.init(Some(producer)), Ok(NEXT));
    assert_eq!(bench.init(Some(producer)), Ok(NEXT), "asked again");
    assert_eq!(bench.init(None), Ok(NEXT.bumped()));
    assert_eq!(bench.init(Some(producer)), Err(Refusal::Fenced));
}

#[test]
fn without_a_producer_id_at_hand_nothing_is_decided() {
    let (mut bench, producer) = Bench::at_epoch(LAST);
    bench.next_id = None;
    bench.told(add(producer, &[0])).unwrap();
    assert_eq!(bench.end(producer, Commit, Two), Err(Refusal::NoProducerId));
    assert_eq!(bench.told(init("new", None)), Err(Refusal::NoProducerId));
    assert_eq!(bench.state(), "Ongoing");
    bench.next_id = Some(101);
    assert_eq!(bench.end(producer, Commit, Two), Ok(NEXT));
}

#[test]
fn a_producer_id_is_taken_only_for_who_gets_it() {
    let mut bench = Bench::new();
    bench.told(Request::List).unwrap();
    let producer = bench.begun();
    bench.end(producer, Commit, Two).unwrap();
    bench.settle();
    bench.init(None).unwrap();
    assert_eq!(bench.next_id, Some(101));
}

/// A version 0 transaction does not bump the epoch, so the previous epoch belongs to the producer that was fenced. Its EndTxn was
/// taken for a retry, and it got its successor's epoch. Leaders then dropped its records as duplicates, and it committed nothing.
#[test]
fn a_fenced_version_2_producer_does_not_get_the_epoch_of_a_version_0_successor() {
    let mut bench = Bench::new();
    let fenced = bench.init(None).unwrap();
    let successor = bench.init(None).unwrap();
    bench.told(adding(successor, &[0], Adding::Adds(Zero))).unwrap();
    bench.told(end(successor, Abort, Zero)).unwrap();
    bench.settle();

    let response = bench.told(end(fenced, Abort, Two));

    assert_eq!(response, Err(Refusal::Fenced));
}
