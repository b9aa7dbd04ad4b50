//! The local part of a tiered log: local retention, excerpts for the object store, and restarts from it.

use host::{Disk, SimDisk, WallMs};
use ids::{LeaderEpoch, Offset};
use local_log::{FirstBatch, Log, LogConfig, LogFault, ReadError, RemoteTier, RestartPoint};

use crate::support::*;

/// Every segment has one small batch.
fn config(remote: RemoteTier) -> LogConfig {
    LogConfig {
        segment_bytes: 100,
        retention_ms: Some(60_000),
        remote: Some(remote),
        ..LogConfig::default()
    }
}

fn copied_to(end: i64) -> RemoteTier {
    RemoteTier {
        end: Offset(end),
        largest_timestamp: NOW.0,
        local_retention_bytes: Some(1),
        ..RemoteTier::default()
    }
}

/// Returns a log with offsets 0 to 5 of one idempotent producer, after retention.
fn tiered_log(remote: RemoteTier) -> (SimDisk, Log) {
    let (disk, mut log) = new_log(config(remote));
    for sequence in 0..6 {
        append(&mut log, &idempotent_batch(9, 0, sequence, 1));
    }
    log.delete_old_segments(NOW).unwrap();
    (disk, log)
}

fn starts(log: &Log) -> (i64, i64) {
    (log.log_start().0, log.view().local_start().0)
}

/// Returns the point at offset 4 of [`tiered_log`].
fn restart_point() -> RestartPoint {
    let view = tiered_log(copied_to(0)).1.view();
    let producer_snapshot = view.excerpt(Offset(3), 1000).unwrap().unwrap().producer_snapshot;
    RestartPoint {
        log_start: Offset::ZERO,
        offset: Offset(4),
        epochs: (*view.epochs()).clone(),
        producer_snapshot,
    }
}

#[test]
fn local_retention_stops_at_the_remote_end_and_keeps_the_log_start() {
    let (disk, mut log) = tiered_log(copied_to(4));
    assert_eq!(starts(&log), (0, 4));
    assert!(matches!(
        log.view().read(Offset(3), Offset(6), 1000, FirstBatch::Always),
        Err(ReadError::MovedToTieredStorage { .. })
    ));

    sync(&mut log);
    let (log, _) = reopen(&disk, config(copied_to(4)), unclean_options(0));
    assert_eq!(starts(&log), (0, 4));
    assert_eq!(
        log.view().epochs().epoch_for_offset(Offset::ZERO),
        Some(LeaderEpoch(0))
    );
}

#[test]
fn an_idle_active_segment_is_rolled_so_that_it_can_be_copied() {
    let (_, mut log) = tiered_log(RemoteTier {
        local_retention_ms: Some(10),
        ..copied_to(5)
    });
    assert_eq!(log.view().tail(Offset(5)).unwrap().closed, None);
    log.delete_old_segments(WallMs(NOW.0 + 11)).unwrap();
    assert!(log.view().tail(Offset(5)).unwrap().closed.is_some());
}

#[test]
fn uncopied_segments_expire_with_the_total_retention() {
    let (_, mut log) = tiered_log(copied_to(2));
    log.delete_old_segments(WallMs(NOW.0 + 60_001)).unwrap();
    assert_eq!(starts(&log), (6, 6));
}

#[test]
fn old_local_timestamps_do_not_delete_newer_remote_records() {
    let (_, mut log) = tiered_log(RemoteTier {
        largest_timestamp: NOW.0 + 30_000,
        ..copied_to(2)
    });
    log.delete_old_segments(WallMs(NOW.0 + 60_001)).unwrap();
    assert_eq!(starts(&log), (0, 2));
}

#[test]
fn an_emptied_pointer_moves_the_log_start_but_a_stale_one_does_not() {
    let (_, mut log) = tiered_log(copied_to(4));
    log.update_config(config(RemoteTier {
        is_stale: true,
        ..copied_to(0)
    }));
    log.align_log_start().unwrap();
    assert_eq!(starts(&log), (0, 4));

    log.update_config(config(copied_to(0)));
    log.align_log_start().unwrap();
    assert_eq!(starts(&log), (4, 4));
}

/// A leader that had restarted copied a segment without the abort whose marker was above its high watermark.
#[test]
fn a_remote_segment_has_the_aborts_that_were_not_committed_at_a_restart() {
    let (_, mut log) = new_log(config(copied_to(0)));
    append(&mut log, &txn_batch(9, 0));
    append(&mut log, &values(1));
    append_marker(&mut log, &marker(9, 0));
    // Recovery has replayed the marker, and the checkpointed high watermark is below it.
    log.publish(Offset(2), Offset(2));
    assert_eq!(log.bounds().high_watermark, Offset(2));

    let excerpt = log.view().excerpt(Offset::ZERO, 1000).unwrap().unwrap();

    assert_eq!(excerpt.aborted[0].last_offset, Offset(2));
}

#[test]
fn a_segment_is_copied_after_its_transaction_ends_and_lists_the_later_abort() {
    let (_, mut log) = new_log(config(copied_to(0)));
    append(&mut log, &txn_batch(9, 0));
    append(&mut log, &values(1));
    assert!(log.view().excerpt(Offset::ZERO, 1000).unwrap().is_none());

    append_marker(&mut log, &marker(9, 0));
    let excerpt = log.view().excerpt(Offset::ZERO, 1000).unwrap().unwrap();
    assert_eq!(
        (excerpt.offsets.end, excerpt.aborted[0].last_offset),
        (Offset(1), Offset(2))
    );
}

#[test]
fn a_damaged_batch_is_not_copied() {
    let (disk, log) = tiered_log(copied_to(0));
    disk.flip_bit(&dir().join(&files(&disk, ".log")[0]), 65, 1)
        .unwrap();
    assert!(matches!(
        log.view().excerpt(Offset::ZERO, 1000),
        Err(LogFault::Corrupt { .. })
    ));
}

#[test]
fn a_lost_producer_snapshot_is_rebuilt_for_the_copy() {
    let (disk, log) = tiered_log(copied_to(0));
    disk.remove_file(&dir().join("00000000000000000004.snapshot"))
        .unwrap();
    assert_eq!(
        log.view()
            .excerpt(Offset(3), 1000)
            .unwrap()
            .unwrap()
            .producer_snapshot,
        restart_point().producer_snapshot
    );
}

#[test]
fn a_power_loss_at_any_step_of_a_restart_leaves_producer_state_that_matches_the_log() {
    let (point, mut completed) = (restart_point(), 0);
    for (changes, seed) in (0..80).flat_map(|changes| (0..4).map(move |seed| (changes, seed))) {
        let (disk, mut log) = new_log(config(copied_to(4)));
        append(&mut log, &idempotent_batch(9, 0, 0, 1));
        sync(&mut log);
        disk.fail_after(changes);
        let is_complete = log.restart_from_remote(&point).is_ok();
        disk.resume();
        if is_complete {
            sync(&mut log);
            completed += 1;
        }
        disk.crash(seed);

        let (log, _) = reopen(&disk, config(copied_to(4)), unclean_options(0));
        let next_sequence = log
            .active_producers()
            .next()
            .map_or(0, |producer| producer.last_sequence.unwrap() + 1);
        assert_eq!(
            (log.log_start().0, log.log_end().0),
            (0, next_sequence.into()),
            "after {changes} changes"
        );
        assert!(!is_complete || (starts(&log), log.latest_epoch()) == ((0, 4), Some(LeaderEpoch(0))));
    }
    assert!((1..320).contains(&completed));
}

#[test]
fn a_leader_without_its_remote_epochs_does_not_accept_a_follower_at_its_local_start() {
    let (disk, mut log) = tiered_log(copied_to(4));
    sync(&mut log);
    disk.remove_file(&dir().join("leader-epoch-checkpoint")).unwrap();
    let (mut log, _) = reopen(&disk, config(copied_to(4)), unclean_options(0));
    assert!(log.view().is_moved_for_follower(Offset(4)));

    log.restore_remote_epochs(&restart_point().epochs).unwrap();
    assert!(!log.view().is_moved_for_follower(Offset(4)));
}
