//! A power loss shortly after a truncation must not leave data that was never written.

use broker_core::offsets::LogStart;
use broker_core::replica_changes::ReplicaChange;
use bytes::Bytes;
use ids::Offset;
use local_log::{FirstBatch, Log};
use wire::batch::Batches;

use super::super::testing::{Follower, batch, clean_shutdown_marker, dirs_on, image, name};
use crate::dirs::{DirIndex, LogLoading};
use crate::fetched_data::FollowerOp;

/// Asserts that the log has only complete batches, as appended and without gaps. Truncated batches may reappear: their
/// epoch reveals them, and the follower truncates them again.
fn assert_was_written(log: &Log, seed: u64) {
    let view = log.view();
    let mut offset = ids::Offset::ZERO;
    while offset < log.log_end() {
        let slice = view
            .read(offset, log.log_end(), 1_000_000, FirstBatch::Always)
            .unwrap();
        let bytes = Bytes::from(slice.unwrap().read().unwrap());
        for found in Batches::new(bytes) {
            let found = found.unwrap_or_else(|error| panic!("seed {seed}, at {offset:?}: {error:?}"));
            let appended = b"ab".map(|value| batch(offset.0, value));
            assert!(
                appended.contains(&found.bytes),
                "seed {seed}, at {offset:?}: {found:?}"
            );
            offset = ids::Offset(found.header.last_offset() + 1);
        }
    }
}

#[test]
fn appends_after_truncation_are_not_covered_by_the_old_recovery_point() {
    for seed in 0..48 {
        let follower = Follower::new();
        follower.append(0, 10, b'a');
        follower.checkpoint_recovery_point();
        follower.apply_metadata(&image("1000000"), ReplicaChange::Update);

        follower.apply(FollowerOp::Truncate(Offset(9)));
        follower.append(9, 10, b'b');
        follower.assert_durable_before(9);
        let log = follower.after_power_loss(seed);

        assert_was_written(&log, seed);
        assert!(log.log_end() >= ids::Offset(9), "what was synced is there");
    }
}

/// Truncated batches must not reappear after the batches that replaced them. That would go undetected, because the
/// log's epochs would look correct up to its end.
#[test]
fn truncated_batches_do_not_reappear_after_their_replacement() {
    for seed in 0..48 {
        let follower = Follower::new();
        follower.append(0, 10, b'a');
        follower.checkpoint_recovery_point();
        follower.apply_metadata(&image("1000000"), ReplicaChange::Update);

        follower.apply(FollowerOp::Truncate(Offset(9)));
        follower.append(9, 1, b'b');
        let log = follower.after_power_loss(seed);

        assert!(
            log.log_end() <= ids::Offset(12),
            "seed {seed}: it ends at {:?}",
            log.log_end()
        );
        assert_was_written(&log, seed);
    }
}

/// BC-006: a process killed during recovery must not lose the recovery work.
#[test]
fn long_recovery_is_checkpointed_and_not_repeated() {
    let follower = Follower::new();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    follower.append(0, 3_000, b'a');
    let disk = follower.killed();
    assert_eq!(
        dirs_on(&disk).checkpointed_recovery_point(&name(), DirIndex(0)).0,
        0
    );

    disk.crash(0);
    let again = Follower::with_disk(disk);
    again.apply_metadata(&image("1000000"), ReplicaChange::Create);
    assert_eq!(again.dirs.recovery().remaining(), 0);
    let disk = again.killed();

    assert_eq!(
        dirs_on(&disk).checkpointed_recovery_point(&name(), DirIndex(0)).0,
        9_000
    );
}

/// Regression: recovered data was checkpointed as durable, and a truncation right afterwards did not lower the
/// checkpoint.
#[test]
fn truncation_after_recovery_lowers_the_recovery_point() {
    let follower = Follower::new();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    follower.append(0, 3_000, b'a');
    let disk = follower.killed();
    let again = Follower::with_disk(disk);
    again.apply_metadata(&image("1000000"), ReplicaChange::Create);

    again.apply(FollowerOp::Truncate(Offset(8_400)));
    again.assert_durable_before(8_400);
    again.append(8_400, 100, b'b');
    again.assert_durable_before(8_400);
}

/// A broker that stops before opening its logs must not mark them clean, because it never checked them.
#[test]
fn logs_that_were_not_opened_are_not_marked_clean() {
    let follower = Follower::new();
    follower.append(0, 3, b'a');
    let disk = follower.killed();

    dirs_on(&disk)
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Unfinished)
        .unwrap();
    disk.crash(0);
    assert_eq!(dirs_on(&disk).clean_shutdown_marker(), None);

    let again = Follower::with_disk(disk);
    again.apply_metadata(&image("1"), ReplicaChange::Create);
    again
        .dirs
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Finished)
        .unwrap();
    let disk = again.killed();
    let clean = dirs_on(&disk);
    assert_eq!(clean.clean_shutdown_marker(), Some(clean_shutdown_marker()));
    // Startup consumes the marker, but a clean directory that was not touched stays clean.
    clean
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Unfinished)
        .unwrap();
    disk.crash(0);
    assert_eq!(
        dirs_on(&disk).clean_shutdown_marker(),
        Some(clean_shutdown_marker())
    );
}

/// A log stays unopened if its indexes do not fit on the disk or it is corrupt. A marker would make the next start
/// trust it unchecked, and without its checkpoints deleted records would reappear.
#[test]
fn a_log_that_could_not_be_opened_keeps_its_checkpoints_and_its_directory_is_not_marked_clean() {
    let follower = Follower::new();
    follower.append(0, 3, b'a');
    follower.checkpoint_recovery_point();
    follower
        .dirs
        .write_high_watermarks(&follower.checkpoint_offsets())
        .unwrap();
    let disk = follower.killed();
    let index = DirIndex(0);
    let before = dirs_on(&disk).checkpointed_recovery_point(&name(), index);
    assert_eq!(before.0, 9);

    disk.crash(0);
    let others = dirs_on(&disk);
    others.write_recovery_checkpoints(&[]).unwrap();
    others.write_high_watermarks(&[]).unwrap();
    others
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Finished)
        .unwrap();
    disk.crash(0);

    assert_eq!(dirs_on(&disk).clean_shutdown_marker(), None);
    assert_eq!(dirs_on(&disk).checkpointed_recovery_point(&name(), index), before);
}

#[test]
fn offsets_collected_before_truncation_are_not_checkpointed_after_it() {
    for seed in 0..48 {
        let follower = Follower::new();
        follower.append(0, 10, b'a');
        follower.sync_log();
        let offsets = follower.checkpoint_offsets();
        follower.apply_metadata(&image("1000000"), ReplicaChange::Update);

        follower.apply(FollowerOp::Truncate(Offset(9)));
        follower.append(9, 10, b'b');
        follower.dirs.write_recovery_checkpoints(&offsets).unwrap();
        follower.assert_durable_before(9);
        assert_was_written(&follower.after_power_loss(seed), seed);
    }
}

#[test]
fn log_restarted_at_a_lower_offset_ignores_its_old_log_start() {
    let follower = Follower::new();
    follower.apply(FollowerOp::Restart(LogStart(Offset(90))));
    follower.append(90, 1, b'a');
    follower.checkpoint_recovery_point();

    follower.apply(FollowerOp::Restart(LogStart(Offset(0))));
    follower.append(0, 3, b'b');
    let log = follower.after_power_loss(1);

    assert_eq!((log.log_start().0, log.log_end().0), (0, 9));
    assert_was_written(&log, 1);
}

#[test]
fn truncation_above_the_checkpoint_writes_nothing() {
    let follower = Follower::new();
    follower.append(0, 2, b'a');
    follower.checkpoint_recovery_point();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    follower.append(6, 4, b'a');

    let before = follower.dirs.truncation_count();
    follower.apply(FollowerOp::Truncate(Offset(9)));
    assert_eq!(follower.dirs.truncation_count(), before);
}

#[test]
fn a_log_created_under_the_name_of_a_deleted_one_inherits_nothing() {
    let follower = Follower::new();
    follower.apply(FollowerOp::Restart(LogStart(Offset(90))));
    follower.append(90, 1, b'a');
    let offsets = follower.checkpoint_offsets();
    follower.dirs.write_recovery_checkpoints(&offsets).unwrap();

    follower.apply_metadata(&image("1"), |assignment| {
        ReplicaChange::Delete(assignment.partition)
    });
    follower.apply_metadata(&image("1"), ReplicaChange::Create);
    follower.dirs.write_recovery_checkpoints(&offsets).unwrap();
    follower.append(0, 3, b'b');
    let log = follower.after_power_loss(1);

    assert_eq!((log.log_start().0, log.log_end().0), (0, 9));
}
