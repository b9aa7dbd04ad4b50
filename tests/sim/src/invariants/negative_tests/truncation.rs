//! Histories in which a follower truncates its log.

use ids::{LeaderEpoch, Offset};

use super::{PARTITION, incarnation, rejected_by};
use crate::observation::{Observation, StoredBatch};

/// Offset 0 is committed in epoch 1. The leader of epoch 2 begins at `leader_end`, and its follower truncates that offset.
fn after_truncation(leader_end: i64, is_kept: bool) -> Vec<&'static str> {
    let batch = StoredBatch {
        base: Offset(0),
        last: Offset(0),
        leader_epoch: LeaderEpoch(1),
        crc: 7,
    };
    rejected_by(&[
        Observation::CommittedBatches {
            by: incarnation(1),
            partition: PARTITION,
            batches: vec![batch],
        },
        Observation::BecameLeader {
            by: incarnation(2),
            partition: PARTITION,
            epoch: LeaderEpoch(2),
            log_end: Offset(leader_end),
        },
        Observation::Truncating {
            partition: PARTITION,
            leader_epoch: LeaderEpoch(2),
            records: vec![(Offset(0), LeaderEpoch(1))],
            is_kept,
        },
    ])
}

#[test]
fn truncating_the_only_committed_record_without_a_copy_is_rejected() {
    assert_eq!(after_truncation(1, false), [""; 0]);
    assert_eq!(after_truncation(0, true), [""; 0]);
    assert_eq!(
        after_truncation(0, false),
        ["no intact committed record is deleted before its retention"]
    );
}
