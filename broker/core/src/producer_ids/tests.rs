//! Tests of producer ID allocation (T-12).

use super::*;
use crate::testing::at;

fn block(first: i64) -> ProducerIdsBlock {
    ProducerIdsBlock {
        first: ProducerId(first),
        count: 1000,
    }
}

#[test]
fn generating_an_id_fails_until_the_first_block_arrives() {
    let mut ids = ProducerIdManager::default();
    assert_eq!(
        ids.generate(at(0)),
        (Err(NoProducerIdAvailable), Some(Effect::RequestBlock))
    );
    assert_eq!(
        ids.generate(at(1)),
        (Err(NoProducerIdAvailable), None),
        "one request at a time"
    );
    ids.on_block_allocated(block(5000), at(2));
    assert_eq!(ids.generate(at(3)), (Ok(ProducerId(5000)), None));
}

#[test]
fn the_next_block_is_requested_before_the_current_one_runs_out() {
    let mut ids = ProducerIdManager::default();
    assert_eq!(ids.maybe_request_block(at(0)), Some(Effect::RequestBlock));
    ids.on_block_allocated(block(0), at(0));
    let requested: Vec<i64> = (0..1000)
        .filter(|_| ids.generate(at(1)).1 == Some(Effect::RequestBlock))
        .collect();
    assert_eq!(requested, [899], "when a tenth is left");
    ids.on_block_allocated(block(7000), at(2));
    assert_eq!(ids.generate(at(3)).0, Ok(ProducerId(7000)));
}

#[test]
fn a_failed_block_request_is_retried_after_a_backoff() {
    let mut ids = ProducerIdManager::default();
    let _ = ids.maybe_request_block(at(0));
    ids.on_request_failed(at(10));
    assert_eq!(ids.maybe_request_block(at(59)), None);
    assert_eq!(ids.next_retry(), Some(at(60)));
    assert_eq!(ids.maybe_request_block(at(60)), Some(Effect::RequestBlock));
}

#[test]
fn no_id_is_handed_out_twice() {
    let mut ids = ProducerIdManager::default();
    let _ = ids.maybe_request_block(at(0));
    ids.on_block_allocated(
        ProducerIdsBlock {
            first: ProducerId(10),
            count: 3,
        },
        at(0),
    );
    let taken: Vec<i64> = (0..3).map(|_| ids.generate(at(0)).0.unwrap().0).collect();
    assert_eq!(taken, [10, 11, 12]);
    assert_eq!(ids.generate(at(0)).0, Err(NoProducerIdAvailable));
}

#[test]
fn an_invalid_block_counts_as_a_failed_request() {
    let mut ids = ProducerIdManager::default();
    let _ = ids.maybe_request_block(at(0));
    ids.on_block_allocated(
        ProducerIdsBlock {
            first: ProducerId(i64::MAX),
            count: 1000,
        },
        at(0),
    );
    assert_eq!(ids.generate(at(0)).0, Err(NoProducerIdAvailable));
    assert!(ids.next_retry().is_some());
}
