//! Histories of damaged disks.

use super::*;

fn batch(base: i64) -> StoredBatch {
    StoredBatch {
        base: Offset(base),
        last: Offset(base + 1),
        leader_epoch: LeaderEpoch(3),
        crc: 7,
    }
}

/// Returns the invariants that reject this observation after the batches at 0 and 2 were committed.
fn rejected_after_commit(observation: Observation) -> Vec<&'static str> {
    let committed = Observation::CommittedBatches {
        by: incarnation(1),
        partition: PARTITION,
        batches: vec![batch(0), batch(2)],
    };
    rejected_by(&[committed, observation])
}

fn served(batch: StoredBatch, damage: Option<&str>) -> Observation {
    Observation::Served {
        by: incarnation(2),
        partition: PARTITION,
        batches: vec![batch],
        damage: damage.map(str::to_owned),
    }
}

fn files(batches: &[StoredBatch], corrupt: Option<Offset>, unlisted_abort: Option<Offset>) -> Observation {
    Observation::ReplicaFiles {
        broker: BrokerId(2),
        partition: PARTITION,
        offsets: Offset(0)..Offset(4),
        is_compacted: false,
        batches: batches.to_vec(),
        corrupt,
        unlisted_abort,
    }
}

#[test]
fn a_response_with_a_bad_checksum_is_rejected() {
    assert_eq!(rejected_after_commit(served(batch(0), None)), [""; 0]);
    assert_eq!(
        rejected_after_commit(served(batch(0), Some("bad checksum"))),
        ["no client gets a damaged batch"]
    );
}

#[test]
fn a_response_with_another_base_offset_or_epoch_is_rejected() {
    let name = ["clients get batches as they were committed"];
    let other_epoch = StoredBatch {
        leader_epoch: LeaderEpoch(2),
        ..batch(2)
    };
    assert_eq!(rejected_after_commit(served(batch(2), None)), [""; 0]);
    assert_eq!(rejected_after_commit(served(batch(3), None)), name);
    assert_eq!(rejected_after_commit(served(other_epoch, None)), name);
}

#[test]
fn a_replica_that_is_not_whole_after_healing_is_rejected() {
    let name = ["every replica is whole after healing"];
    let all = [batch(0), batch(2)];
    let with_moved = [batch(0), batch(2), batch(6)];
    assert_eq!(rejected_after_commit(files(&all, None, None)), [""; 0]);
    assert_eq!(rejected_after_commit(files(&all[1..], None, None)), name);
    assert_eq!(rejected_after_commit(files(&with_moved, None, None)), name);
    assert_eq!(rejected_after_commit(files(&all, Some(Offset(2)), None)), name);
    assert_eq!(rejected_after_commit(files(&all, None, Some(Offset(0)))), name);
}
