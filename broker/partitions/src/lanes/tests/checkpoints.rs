//! The frequent checkpoint of the high watermarks: when it comes early, and which entries it changes.

use broker_core::offsets::{HighWatermark, LogStart};
use futures::FutureExt as _;
use host::{Disk, SimDisk};
use ids::Offset;
use tokio::sync::oneshot;
use wire::batch::set_leader_epoch;

use super::super::testing::{EPOCH, Follower, batch};
use crate::event::Event;
use crate::fetched_data::FollowerOp;

#[test]
fn a_partial_checkpoint_has_the_new_high_watermark_and_keeps_the_others() {
    let follower = Follower::with_disk(SimDisk::new());
    follower.create_two_partitions("1");
    follower
        .dirs
        .write_high_watermarks(&follower.checkpoint_offsets())
        .unwrap();
    follower.apply(FollowerOp::Append {
        from: Offset(0),
        batches: batch(0, 1),
        high_watermark: HighWatermark(Offset(3)),
        last_stable: Offset(3),
        log_start: LogStart(Offset(0)),
    });

    let (reply, changed) = oneshot::channel();
    follower.lane.send(Event::CollectChangedCheckpoints(reply));
    let mut changed = changed.blocking_recv().unwrap();
    changed.retain(|entry| entry.partition.partition == 0);
    follower.dirs.update_high_watermarks(&changed).unwrap();

    let stored = follower
        .disk
        .read_file("/logs/replication-offset-checkpoint".as_ref(), 1_000);
    assert_eq!(stored.unwrap(), b"0\n2\norders 0 3\norders 1 0\n");
}

/// Returns true if a follower requests a checkpoint. It copies the offsets 0 to 2, which were written in `epoch`, and then
/// gets an empty response. The two responses have these high watermarks.
fn requests_checkpoint(epoch: i32, high_watermarks: [i64; 2]) -> bool {
    let follower = Follower::new();
    let mut batch = batch(0, 1).to_vec();
    set_leader_epoch(&mut batch, epoch);
    let responses = [(0, batch), (3, Vec::new())];
    for ((from, batches), high_watermark) in responses.into_iter().zip(high_watermarks) {
        follower.apply(FollowerOp::Append {
            from: Offset(from),
            batches: batches.into(),
            high_watermark: HighWatermark(Offset(high_watermark)),
            last_stable: Offset(high_watermark),
            log_start: LogStart(Offset(0)),
        });
    }
    follower.dirs.high_watermarks_requested().now_or_never().is_some()
}

#[test]
fn only_a_commit_that_skips_a_leader_epoch_is_checkpointed_early() {
    assert!(requests_checkpoint(EPOCH.0 - 2, [0, 3]));
    assert!(!requests_checkpoint(EPOCH.0 - 2, [0, 0]), "nothing is committed");
    assert!(
        !requests_checkpoint(EPOCH.0 - 2, [3, 6]),
        "the follower is catching up"
    );
    assert!(!requests_checkpoint(EPOCH.0 - 1, [0, 3]));
    assert!(!requests_checkpoint(EPOCH.0, [0, 3]));
}
