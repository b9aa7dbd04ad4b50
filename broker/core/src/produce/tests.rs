//! Tests of produce waiters.

use super::*;
use crate::testing::{at, partition};

#[test]
fn the_high_watermark_releases_waiters_in_offset_order() {
    let mut waiters = Waiters::default();
    waiters.add(WaiterId(1), Offset(20));
    waiters.add(WaiterId(2), Offset(10));
    waiters.add(WaiterId(3), Offset(21));

    assert_eq!(waiters.release(Offset(20)), [WaiterId(2), WaiterId(1)]);
    assert_eq!(waiters.release(Offset(20)), []);
    assert_eq!(waiters.drain(), [WaiterId(3)]);
}

#[test]
fn a_removed_waiter_is_not_released() {
    let mut waiters = Waiters::default();
    waiters.add(WaiterId(1), Offset(10));
    waiters.add(WaiterId(2), Offset(10));
    waiters.remove(WaiterId(1));
    waiters.remove(WaiterId(7));
    assert_eq!(waiters.release(Offset(10)), [WaiterId(2)]);
    assert!(waiters.is_empty());
}

/// F-42: a request completes when its last partition has an outcome.
#[test]
fn a_request_waits_for_all_of_its_partitions() {
    let mut pending = PendingProduce::with_deadline(at(1000));
    pending.wait_for(WaiterId(1), partition(0));
    pending.wait_for(WaiterId(2), partition(1));

    assert_eq!(
        pending.on_completed(WaiterId(2), WaitOutcome::Replicated),
        ProduceStatus::Waiting
    );
    assert_eq!(
        pending.on_completed(WaiterId(1), WaitOutcome::Replicated),
        ProduceStatus::Complete
    );
    assert_eq!(pending.into_outcomes().len(), 2);
}

/// F-42: if every partition failed on append there is nothing to wait for.
#[test]
fn a_request_without_waiters_completes_immediately() {
    assert_eq!(
        PendingProduce::with_deadline(at(1000)).status(),
        ProduceStatus::Complete
    );
}

/// F-41: at the deadline, waiting partitions time out and the others keep their outcome.
#[test]
fn only_partitions_that_still_wait_time_out() {
    let mut pending = PendingProduce::with_deadline(at(1000));
    pending.wait_for(WaiterId(1), partition(0));
    pending.wait_for(WaiterId(2), partition(1));
    let _ = pending.on_completed(WaiterId(1), WaitOutcome::Replicated);

    assert_eq!(pending.expire(at(999)), []);
    assert_eq!(
        pending.expire(at(1000)),
        [(partition(1), WaiterId(2))],
        "its replica must forget it"
    );
    assert_eq!(
        pending.on_completed(WaiterId(2), WaitOutcome::Replicated),
        ProduceStatus::Complete,
        "too late"
    );
    let outcomes = pending.into_outcomes();
    assert_eq!(outcomes[&partition(0)], WaitOutcome::Replicated);
    assert_eq!(outcomes[&partition(1)], WaitOutcome::TimedOut);
}

/// F-42: if a request lists a partition twice, the later entry applies and there is one result.
#[test]
fn a_duplicate_partition_waits_for_its_later_entry() {
    let mut pending = PendingProduce::with_deadline(at(1000));
    pending.wait_for(WaiterId(1), partition(0));
    pending.wait_for(WaiterId(2), partition(0));

    assert_eq!(
        pending.on_completed(WaiterId(1), WaitOutcome::Replicated),
        ProduceStatus::Waiting
    );
    assert_eq!(
        pending.on_completed(WaiterId(2), WaitOutcome::Replicated),
        ProduceStatus::Complete
    );
}
