//! A share group assigns a partition only after the log says that it is initialised. Otherwise the next coordinator would
//! initialise it again, and acknowledged records would be delivered again.

use coordinator_shard::{WriteError, WriteOutcome};

use super::share_groups::{beat, shard};
use crate::testing::fixture::Fixture;
use crate::testing::images::partition_created;
use crate::{Event, Partitions, Record, Refusal, Reply, ShareRecord, ShareStateResult};

const UNAVAILABLE: Reply = Reply::ShareHeartbeat(Err(Refusal::WriteFailed(WriteError::NotEnoughReplicas)));

/// Returns a group whose member `a` is about to get a third partition, and the member's epoch. The record that marks the
/// partition as initialised is being written.
fn assigning_a_new_partition() -> (Fixture, i32) {
    let mut shard = shard();
    let epoch = shard.share_beat("a", 0).unwrap().epoch.0;
    shard.change_image([partition_created(1, 2, &[1])]);
    shard.send(beat("a", epoch));
    shard.commit_writes();
    let job = shard.share_jobs.remove(0);
    shard.step(Event::ShareStateChanged(ShareStateResult {
        job: job.id,
        group: job.group,
        failed: Partitions::new(),
    }));
    shard.send(beat("a", epoch));
    (shard, epoch)
}

/// Commits all writes, except that the log rejects the list of partitions as too large.
fn reject_state_partitions(shard: &mut Fixture) {
    let is_list = |record: &Record| {
        matches!(
            record,
            Record::Share {
                record: ShareRecord::StatePartitions(_),
                ..
            }
        )
    };
    while let Some((_, records)) = shard.pending.first() {
        let outcome = if records.iter().any(is_list) {
            WriteOutcome::Failed(WriteError::Invalid)
        } else {
            WriteOutcome::Committed
        };
        shard.complete_write(0, outcome);
    }
}

#[test]
fn a_retried_heartbeat_does_not_get_an_uncommitted_assignment() {
    let (mut shard, epoch) = assigning_a_new_partition();
    shard.complete_write(0, WriteOutcome::TimedOut);

    let retried = shard.send(beat("a", epoch));

    assert_eq!(shard.response(retried), Some(&UNAVAILABLE));
    shard.commit_writes();
    assert_eq!(shard.share_beat("a", epoch).unwrap().assignment.unwrap().len(), 3);
}

#[test]
fn a_list_of_partitions_that_is_too_large_is_retried_until_it_fits() {
    let (mut shard, epoch) = assigning_a_new_partition();
    for _ in 0..3 {
        reject_state_partitions(&mut shard);
        let retried = shard.send(beat("a", epoch));
        assert_eq!(shard.response(retried), Some(&UNAVAILABLE));
        shard.advance(1);
    }

    shard.commit_writes();

    assert_eq!(shard.share_beat("a", epoch).unwrap().assignment.unwrap().len(), 3);
    assert_eq!(shard.load(&shard.log).share_group().unwrap().initialized.len(), 3);
}
