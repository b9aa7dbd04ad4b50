//! The frequent checkpoint of the high watermarks changes only the entries that it is given.

use broker_core::offsets::{HighWatermark, LogStart};
use host::{Disk, SimDisk};
use ids::Offset;
use tokio::sync::oneshot;

use super::super::testing::{Follower, batch};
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
