//! Histories in which a leader acknowledges a batch.

use ids::{LeaderEpoch, Offset};

use super::{PARTITION, incarnation, rejected_by};
use crate::observation::{Observation, StoredBatch};

const INVARIANT: &str = "an acknowledged batch is written and synced as promised";
const BATCH: StoredBatch = StoredBatch {
    base: Offset(0),
    last: Offset(1),
    leader_epoch: LeaderEpoch(1),
    crc: 7,
};

fn acknowledged(lacks_sync: bool) -> Observation {
    Observation::BatchAcknowledged {
        partition: PARTITION,
        batch: BATCH,
        lacks_sync,
    }
}

#[test]
fn an_acknowledgement_before_a_required_sync_is_rejected() {
    assert_eq!(rejected_by(&[acknowledged(false)]), [""; 0]);
    assert_eq!(rejected_by(&[acknowledged(true)]), [INVARIANT]);
}

#[test]
fn another_batch_at_acknowledged_offsets_is_rejected_only_in_the_same_epoch() {
    let after_commit_of = |batch| {
        let committed = Observation::CommittedBatches {
            by: incarnation(1),
            partition: PARTITION,
            batches: vec![batch],
        };
        rejected_by(&[acknowledged(false), committed])
    };
    let other = StoredBatch { crc: 8, ..BATCH };
    let leader_epoch = LeaderEpoch(2);
    assert_eq!(after_commit_of(BATCH), [""; 0]);
    assert_eq!(
        after_commit_of(StoredBatch {
            leader_epoch,
            ..other
        }),
        [""; 0]
    );
    assert_eq!(after_commit_of(other), [INVARIANT]);
    assert_eq!(
        after_commit_of(StoredBatch {
            base: Offset(1),
            ..BATCH
        }),
        [INVARIANT]
    );
}
