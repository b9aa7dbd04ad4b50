//! A full disk only rejects writes and never takes a log directory offline, whatever the broker is doing. Also tests
//! what other disk errors do to a directory.

use std::sync::Arc;

use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::replica::ServingState;
use broker_core::replica_changes::ReplicaChange;
use host::{Disk, OpenMode, SimDisk};
use ids::{BrokerId, LeaderEpoch, Offset, PartitionEpoch};
use local_log::LogFault;
use metadata::image::Image;

use super::super::testing::{EPOCH, Follower, ORDERS, batch, clean_shutdown_marker, dirs_on, image, name};
use crate::dirs::{DirIndex, LogLoading};
use crate::fetched_data::FollowerOp;
use crate::partition_handle::PartitionUnavailable;

/// Returns an image in which broker 1 is the leader.
fn image_as_leader() -> Arc<Image> {
    let mut image = (*image("1000000")).clone();
    let topic = Arc::make_mut(image.topics.get_mut(&ORDERS.topic).unwrap());
    let partition = Arc::make_mut(topic.partitions.get_mut(&ORDERS.index).unwrap());
    partition.leader = Some(BrokerId(1));
    partition.leader_epoch = LeaderEpoch(EPOCH.0 + 1);
    partition.epoch = PartitionEpoch(1);
    Arc::new(image)
}

fn io_fault() -> LogFault {
    LogFault::Io {
        operation: "append to",
        path: "/logs/orders-0".into(),
        source: std::io::Error::other("a broken disk"),
    }
}

/// Regression: brokers with full disks took over a failed broker's partitions. All their directories went offline and
/// stayed offline after space was freed.
#[test]
fn a_broker_begins_to_lead_on_a_full_disk() {
    let follower = Follower::new();
    follower.append(0, 3, b'a');
    follower.disk.set_capacity(Some(0));

    follower.apply_metadata(&image_as_leader(), ReplicaChange::MakeLeader);

    assert!(!follower.dirs.is_offline(DirIndex(0)));
    let serving = follower.serving().unwrap();
    assert!(
        matches!(serving, ServingState::Leader { epoch_start, .. } if epoch_start == LogEnd(Offset(9))),
        "{serving:?}"
    );
}

/// Regression: a fetch was partly appended on a full disk without updating the replica, which then became leader as if
/// it had none of those records. Followers without them could join the ISR, and a producer's retry crashed the process.
#[test]
fn replica_tracks_a_partial_append_on_a_full_disk() {
    let follower = Follower::new();
    let fetched: Vec<u8> = (0..6_000).flat_map(|n| batch(3 * n, b'a').to_vec()).collect();
    // The first segment fits on the disk, but the second does not.
    follower.disk.set_capacity(Some(1_500_000));
    let log = follower.apply(FollowerOp::Append {
        from: Offset(0),
        batches: fetched.into(),
        high_watermark: HighWatermark(Offset(0)),
        last_stable: Offset(0),
        log_start: LogStart(Offset(0)),
    });
    assert!(Offset(0) < log.end.0 && log.end.0 < Offset(18_000), "{log:?}");

    follower.apply_metadata(&image_as_leader(), ReplicaChange::MakeLeader);

    let serving = follower.serving().unwrap();
    assert!(
        matches!(serving, ServingState::Leader { epoch_start, .. } if epoch_start == log.end),
        "{serving:?}"
    );
}

/// Regression: every broker restarted with a full disk, and the leader could not open its log because its index could
/// not be written. The data was unreadable although every replica had it.
#[test]
fn a_broker_leads_after_a_restart_on_a_full_disk() {
    let follower = Follower::new();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    // More than one segment: the first one's index is written as soon as it is rebuilt.
    follower.append(0, 4_000, b'a');
    let disk = follower.killed();
    let indexes = ["00000000000000000000.index", "00000000000000000000.timeindex"];
    for index in indexes {
        disk.remove_file(&std::path::Path::new("/logs/orders-0").join(index))
            .unwrap();
    }
    disk.set_capacity(Some(0));

    let again = Follower::with_disk(disk);
    again.apply_metadata(&image_as_leader(), ReplicaChange::Create);

    let serving = again.serving();
    assert!(
        matches!(serving, Some(ServingState::Leader { epoch_start, .. }) if epoch_start == LogEnd(Offset(12_000))),
        "{serving:?}"
    );
    assert!(!again.dirs.is_offline(DirIndex(0)));
}

/// A log that lost its tail is durable only up to its end, even if the disk was too full to checkpoint that.
#[test]
fn appends_after_a_lost_tail_lower_the_stale_recovery_point() {
    let follower = Follower::new();
    follower.append(0, 10, b'a');
    follower.checkpoint_recovery_point();
    let disk = follower.killed();
    let log = disk.open(
        std::path::Path::new("/logs/orders-0/00000000000000000000.log"),
        OpenMode::Write,
    );
    log.unwrap().set_len(3 * batch(0, b'a').len() as u64).unwrap();
    disk.set_capacity(Some(0));

    let again = Follower::with_disk(disk);
    again.apply_metadata(&image("1000000"), ReplicaChange::Create);
    assert!(
        matches!(again.serving(), Some(ServingState::Follower { .. })),
        "it is read"
    );
    assert!(
        again
            .dirs
            .write_recovery_checkpoints(&again.checkpoint_offsets())
            .is_err()
    );
    assert_eq!(again.dirs.checkpointed_recovery_point(&name(), DirIndex(0)).0, 30);

    again.disk.set_capacity(None);
    again.append(9, 1, b'b');
    again.assert_durable_before(9);
}

/// Regression: the checkpoint after a long recovery counted as lowered although the full disk had rejected it. After a
/// power loss, the records appended meanwhile were not verified.
#[test]
fn appends_after_a_lost_tail_and_a_long_recovery_lower_the_stale_recovery_point() {
    let follower = Follower::new();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    follower.append(0, 4_000, b'a');
    follower.apply_metadata(&image("1"), ReplicaChange::Update);
    follower.append(12_000, 1, b'a');
    follower.checkpoint_recovery_point();
    assert_eq!(
        follower.dirs.checkpointed_recovery_point(&name(), DirIndex(0)).0,
        12_003
    );
    let disk = follower.killed();
    let dir = std::path::Path::new("/logs/orders-0");
    let files = disk.list(dir).unwrap().into_iter().map(|entry| entry.name);
    let (indexes, mut segments): (Vec<_>, Vec<_>) = files
        .filter(|name| name.ends_with("index") || name.ends_with(".log"))
        .partition(|name| name.ends_with("index"));
    for index in indexes {
        disk.remove_file(&dir.join(index)).unwrap();
    }
    segments.sort();
    let newest = segments.pop().unwrap();
    let end = newest.trim_end_matches(".log").parse::<i64>().unwrap() + 9;
    assert!((9..12_000).contains(&end), "it is the second one: {newest}");
    let log = disk.open(&dir.join(newest), OpenMode::Write).unwrap();
    log.set_len(3 * batch(0, b'a').len() as u64).unwrap();
    disk.set_capacity(Some(0));

    let again = Follower::with_disk(disk);
    again.apply_metadata(&image("1000000"), ReplicaChange::Create);
    again.disk.set_capacity(None);
    again.append(end, 7, b'b');
    again.assert_durable_before(end);

    again.disk.crash(1);
    let point = dirs_on(&again.disk).checkpointed_recovery_point(&name(), DirIndex(0));
    assert!(point.0 <= end, "{point:?}, synced before {end}");
}

/// Regression: the offline partition was not reported, and its clients were sent to look for another leader. Later they
/// got a storage error, without a leader hint, even when another broker led.
#[test]
fn partition_whose_log_cannot_be_opened_is_reported_offline() {
    let follower = Follower::with_disk(SimDisk::new());
    follower.disk.set_capacity(Some(0));
    follower.apply_metadata(&image("1"), ReplicaChange::Create);
    let found = |image: &Image| {
        let state = &image.topics[&ORDERS.topic].partitions[&ORDERS.index];
        let found = follower.partitions.find(ORDERS, state, BrokerId(1));
        found.map(|handle| handle.dir())
    };
    assert_eq!(found(&image_as_leader()), Err(PartitionUnavailable::LogOffline));
    assert_eq!(
        found(&image("1")),
        Err(PartitionUnavailable::NotHosted),
        "broker 2 leads"
    );
    assert!(follower.partitions.is_empty(), "none is served");

    follower.apply_metadata(&image("1"), |assignment| {
        ReplicaChange::Stop(assignment.partition)
    });
    assert_eq!(found(&image_as_leader()), Err(PartitionUnavailable::NotHosted));

    follower.apply_metadata(&image("1"), ReplicaChange::Create);
    assert_eq!(found(&image_as_leader()), Err(PartitionUnavailable::LogOffline));
    follower.disk.set_capacity(None);
    follower.apply_metadata(&image("1"), ReplicaChange::Update);
    assert_eq!(found(&image_as_leader()), Ok(DirIndex(0)));
    assert_eq!(found(&image("1")), Ok(DirIndex(0)));
    assert_eq!(follower.partitions.len(), 1);
}

#[test]
fn replica_is_created_once_disk_space_is_freed() {
    for capacity in [0, 10, 50, 100, 150] {
        let disk = SimDisk::new();
        let follower = Follower::with_disk(disk);
        follower.disk.set_capacity(Some(capacity));
        follower.apply_metadata(&image("1"), ReplicaChange::Create);
        assert!(!follower.dirs.is_offline(DirIndex(0)), "{capacity}");

        follower.disk.set_capacity(None);
        follower.apply_metadata(&image("1"), ReplicaChange::Update);
        follower.append(0, 1, b'a');
    }
}

/// The next start must rebuild what could not be written, so it must not treat the log as cleanly closed.
#[test]
fn a_log_that_is_closed_on_a_full_disk_is_neither_offline_nor_clean() {
    let follower = Follower::new();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    follower.append(0, 3, b'a');
    follower.disk.set_capacity(Some(0));

    let offsets = follower.close();

    assert!(!follower.dirs.is_offline(DirIndex(0)));
    assert_eq!(offsets.len(), 1, "its checkpoints are kept");
    assert!(offsets[0].recovery_point.0 < 9, "{offsets:?}");
    assert!(follower.dirs.write_recovery_checkpoints(&offsets).is_err());
    follower.disk.set_capacity(None);
    follower.dirs.write_recovery_checkpoints(&offsets).unwrap();
    follower
        .dirs
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Finished)
        .unwrap();
    follower.disk.crash(0);
    assert_eq!(dirs_on(&follower.disk).clean_shutdown_marker(), None);
}

/// A checkpoint that fails at first and is written later causes no recovery at the next start.
#[test]
fn directory_is_marked_clean_once_a_failed_checkpoint_is_written() {
    let follower = Follower::new();
    follower.append(0, 3, b'a');
    let offsets = follower.checkpoint_offsets();
    follower.disk.set_capacity(Some(0));
    assert!(follower.dirs.write_high_watermarks(&offsets).is_err());
    assert!(!follower.dirs.is_offline(DirIndex(0)));

    follower.disk.set_capacity(None);
    let offsets = follower.close();
    follower.dirs.write_high_watermarks(&offsets).unwrap();
    follower
        .dirs
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Finished)
        .unwrap();
    follower.disk.crash(0);
    assert_eq!(
        dirs_on(&follower.disk).clean_shutdown_marker(),
        Some(clean_shutdown_marker())
    );
}

/// Regression: one log hit a failed disk, but the others in its directory had not touched it yet. They kept fetching
/// and rejoined the ISRs that the controller had just removed them from.
#[test]
fn a_directory_that_fails_takes_every_log_in_it_out_of_service() {
    let follower = Follower::new();
    follower.append(0, 3, b'a');
    assert!(matches!(follower.serving(), Some(ServingState::Follower { .. })));

    follower
        .dirs
        .report_fault(DirIndex(0), "an append failed", &"payments-3", &io_fault());
    assert!(follower.dirs.is_offline(DirIndex(0)));
    follower.directory_failed();

    assert_eq!(follower.serving(), Some(ServingState::Offline));
    let offsets = follower.close();
    assert_eq!(offsets.len(), 1);
    follower.dirs.write_recovery_checkpoints(&offsets).unwrap();
}

/// As in Kafka, a failed checkpoint write takes the directory offline (L-55).
#[test]
fn checkpoint_io_error_takes_the_directory_offline() {
    let follower = Follower::new();
    follower
        .disk
        .remove_dir_all(std::path::Path::new("/logs"))
        .unwrap();

    assert!(follower.dirs.write_high_watermarks(&[]).is_err());

    assert!(follower.dirs.is_offline(DirIndex(0)));
    assert_eq!(follower.dirs.offline_dirs(), [DirIndex(0)]);
}

/// Regression: the log stayed on the disk until a restart, and the shutdown before it counted as unclean.
#[test]
fn a_deletion_that_fails_on_a_full_disk_is_retried_unless_the_replica_returns() {
    for returns in [false, true] {
        let follower = Follower::new();
        let is_in_place = || follower.disk.exists("/logs/orders-0".as_ref()).unwrap();
        follower.disk.set_inodes_exhausted(true);
        follower.apply_metadata(&image("1"), |assignment| {
            ReplicaChange::Delete(assignment.partition)
        });
        assert!(is_in_place());
        if returns {
            follower.apply_metadata(&image("1"), ReplicaChange::Create);
        }

        follower.disk.set_inodes_exhausted(false);
        follower.close();

        assert_eq!(is_in_place(), returns);
    }
}
