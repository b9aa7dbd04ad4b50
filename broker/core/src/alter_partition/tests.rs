//! Tests of the AlterPartition request queue (R3.56).

use ids::{LeaderEpoch, PartitionEpoch};

use super::*;
use crate::testing::{at, partition};

fn proposal(index: i32, epoch: i32) -> IsrProposal {
    IsrProposal {
        partition: partition(index),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(epoch),
        isr: Vec::new(),
    }
}

#[test]
fn one_request_is_in_flight_and_the_next_batches_all_queued_proposals() {
    let mut manager = AlterPartitionManager::default();
    manager.submit(proposal(0, 1));
    assert_eq!(manager.next_request(at(0)).unwrap(), [proposal(0, 1)]);
    manager.submit(proposal(1, 1));
    manager.submit(proposal(2, 1));
    assert_eq!(manager.next_request(at(1)), None);
    manager.completed();
    assert_eq!(
        manager.next_request(at(2)).unwrap(),
        [proposal(1, 1), proposal(2, 1)]
    );
}

#[test]
fn a_failed_request_is_retried_after_50_ms() {
    let mut manager = AlterPartitionManager::default();
    manager.submit(proposal(0, 1));
    manager.submit(proposal(1, 1));
    let _ = manager.next_request(at(0));
    manager.submit(proposal(1, 2));
    manager.on_request_failed(at(10));
    assert_eq!(manager.next_request(at(59)), None);
    assert_eq!(manager.next_send(), Some(at(60)));
    assert_eq!(
        manager.next_request(at(60)).unwrap(),
        [proposal(0, 1), proposal(1, 2)],
        "the newer one of a partition counts"
    );
}

/// A leader repeats a proposal after a retriable error (F-33), and proposes an ineligible follower again on each fetch.
/// Neither may become a tight loop.
#[test]
fn a_repeated_proposal_backs_off_before_it_is_sent_again() {
    let mut manager = AlterPartitionManager::default();
    manager.submit(proposal(0, 1));
    let _ = manager.next_request(at(100));
    manager.completed();
    manager.submit(proposal(0, 1));
    assert_eq!(manager.next_request(at(149)), None);
    assert_eq!(manager.next_request(at(150)).unwrap(), [proposal(0, 1)]);
    manager.completed();
    manager.submit(proposal(0, 2));
    assert_eq!(
        manager.next_request(at(151)).unwrap(),
        [proposal(0, 2)],
        "another one goes at once"
    );
}
