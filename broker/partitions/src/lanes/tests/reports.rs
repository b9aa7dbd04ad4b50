//! What a replica reports to the controller: the syncs that it waits for, and lost records.

use std::path::Path;
use std::sync::Arc;

use broker_core::offsets::{HighWatermark, LogStart};
use broker_core::replica_changes::ReplicaChange;
use host::{Disk, OpenMode, SimDisk};
use ids::{BrokerId, Offset, PartitionEpoch};
use metadata::image::{Image, Partition};
use metadata::loss::{LossEvidence, LossReport};

use super::super::testing::{Follower, ORDERS, batch, image};
use crate::fetched_data::FollowerOp;

fn image_with(change: impl FnOnce(&mut Partition)) -> Arc<Image> {
    let mut image = image("1000000");
    let topic = Arc::make_mut(Arc::make_mut(&mut image).topics.get_mut(&ORDERS.topic).unwrap());
    change(Arc::make_mut(topic.partitions.get_mut(&ORDERS.index).unwrap()));
    image
}

fn follower_on(disk: SimDisk, isr: &[i32]) -> Follower {
    let follower = Follower::with_disk(disk);
    let image = image_with(|state| state.isr = isr.iter().copied().map(BrokerId).collect());
    follower.apply_metadata(&image, ReplicaChange::Create);
    follower
}

/// Appends the offsets 0 to 8 as committed.
fn append_committed(follower: &Follower) {
    follower.apply(FollowerOp::Append {
        from: Offset(0),
        batches: [0, 3, 6].map(|base| batch(base, b'a')).concat().into(),
        high_watermark: HighWatermark(Offset(9)),
        last_stable: Offset(9),
        log_start: LogStart(Offset(0)),
    });
}

fn checkpoint_and_kill(follower: Follower) -> SimDisk {
    let offsets = follower.checkpoint_offsets();
    follower.dirs.write_high_watermarks(&offsets).unwrap();
    follower.killed()
}

/// Returns a disk with a checkpointed high watermark of 9, and an empty log.
fn disk_with_short_log() -> SimDisk {
    let follower = follower_on(SimDisk::new(), &[1, 2]);
    append_committed(&follower);
    let disk = checkpoint_and_kill(follower);
    let segment = disk.open(
        Path::new("/logs/orders-0/00000000000000000000.log"),
        OpenMode::Write,
    );
    segment.unwrap().set_len(0).unwrap();
    disk
}

fn losses(follower: &Follower) -> Vec<LossReport> {
    let reports = follower.partitions.reports.losses_to_send();
    reports.into_iter().map(|(_, report)| report).collect()
}

#[test]
fn a_replica_that_replaces_another_reports_only_after_its_sync() {
    let follower = follower_on(SimDisk::new(), &[1, 2]);
    append_committed(&follower);

    let removing = image_with(|state| {
        state.removing_replicas = vec![BrokerId(2)];
        state.epoch = PartitionEpoch(1);
    });
    follower.apply_metadata(&removing, ReplicaChange::Update);
    assert_eq!(follower.partitions.reports.synced(), []);
    follower.run_disk_jobs();

    assert_eq!(
        follower.partitions.reports.synced(),
        [(ORDERS, PartitionEpoch(1))]
    );
    assert_eq!(follower.after_power_loss(1).log_end(), Offset(9));
}

#[test]
fn an_election_learns_of_the_missing_records_also_after_another_restart() {
    let disk = checkpoint_and_kill(follower_on(disk_with_short_log(), &[2]));

    let follower = follower_on(disk, &[2]);

    let report = follower.partitions.get(ORDERS).unwrap().log_report(false);
    assert_eq!((report.log_end.end_offset, report.committed_end), (0, 9));
}

#[test]
fn missing_records_that_the_leader_has_are_no_loss() {
    let follower = follower_on(disk_with_short_log(), &[2]);

    append_committed(&follower);
    follower.apply_metadata(
        &image_with(|state| state.epoch = PartitionEpoch(1)),
        ReplicaChange::Update,
    );

    assert_eq!(losses(&follower), []);
}

#[test]
fn a_replica_that_joins_the_isr_without_the_missing_records_reports_them_until_that_is_confirmed() {
    let follower = follower_on(disk_with_short_log(), &[2]);
    follower.append(0, 1, b'a');

    follower.apply_metadata(
        &image_with(|state| state.epoch = PartitionEpoch(1)),
        ReplicaChange::Update,
    );

    let lost = [LossReport {
        evidence: LossEvidence::ShortLog,
        offsets: 3..9,
    }];
    assert_eq!(losses(&follower), lost);
    assert_eq!(losses(&follower), lost);
    follower.partitions.reports.confirm_losses();
    assert_eq!(losses(&follower), []);
}

#[test]
fn a_truncation_below_the_high_watermark_is_reported() {
    let follower = follower_on(SimDisk::new(), &[1, 2]);
    append_committed(&follower);
    follower.append(9, 1, b'a');

    follower.apply(FollowerOp::Truncate(Offset(9)));
    assert_eq!(losses(&follower), []);
    follower.apply(FollowerOp::Truncate(Offset(3)));

    let lost = LossReport {
        evidence: LossEvidence::Truncation,
        offsets: 3..9,
    };
    assert_eq!(losses(&follower), [lost]);
}
