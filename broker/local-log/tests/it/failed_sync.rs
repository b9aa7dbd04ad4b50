//! A failed fsync reports its error only once, and the disk then looks healthy. The data that it covered must never
//! count as durable.

use host::{Disk, OpenMode, SyncFault};
use ids::{LeaderEpoch, Offset};
use local_log::{AppendOutcome, EpochEnd, Log, LogConfig, LogFault, SyncAction};

use crate::support::*;

fn small_segments() -> LogConfig {
    indexed_segments(3_000)
}

fn fail_sync(disk: &host::SimDisk, log: &mut Log) {
    disk.fail_next_sync(SyncFault::Fails);
    let job = log.sync_job().unwrap().unwrap();
    assert!(matches!(job.run(), Err(LogFault::Io { .. })));
}

/// Simulates a killed process, which loses its knowledge of the failed sync.
fn kill_and_reopen(disk: &host::SimDisk, log: Log) -> Log {
    let point = log.recovery_point();
    drop(log);
    reopen(disk, small_segments(), unclean_options(point.0)).0
}

#[test]
fn data_of_a_failed_sync_survives_a_power_loss_after_restart() {
    for synced_later in [false, true] {
        for seed in 0..24 {
            let (disk, mut log) = new_log(small_segments());
            append(&mut log, &values(20));
            sync(&mut log);
            for _ in 0..40 {
                append(&mut log, &sized_batch(3, 60));
            }
            assert!(files(&disk, ".log").len() > 3, "several segments are concerned");
            fail_sync(&disk, &mut log);

            let mut log = kill_and_reopen(&disk, log);
            let there = read_all(&log.view(), Offset::ZERO);
            if synced_later {
                append(&mut log, &values(1));
                sync(&mut log);
                assert_eq!(log.recovery_point(), Offset(141));
            }
            disk.crash(seed);

            let (log, report) = reopen(&disk, small_segments(), unclean_options(log.recovery_point().0));
            let left = read_all(&log.view(), Offset::ZERO);
            assert!(
                left.starts_with(&there),
                "seed {seed}: {:?}, {report:?}",
                log.log_end()
            );
        }
    }
}

/// Regression: two syncs of one log ran concurrently. One got the error, and the other reported the lost data as
/// durable.
#[test]
fn syncs_after_a_failed_sync_also_fail() {
    let (disk, mut log) = new_log(small_segments());
    append(&mut log, &values(3));
    let one = log.sync_job().unwrap().unwrap();
    append(&mut log, &values(3));
    let other = log.sync_job().unwrap().unwrap();
    disk.fail_next_sync(SyncFault::Fails);
    assert!(one.run().is_err());

    assert!(log.needs_rewrite());
    assert!(other.run().is_err());
    append(&mut log, &values(3));
    assert!(log.sync_job().is_err());
    assert!(log.close().is_err(), "it must not count as closed in order");
    assert_eq!(log.recovery_point(), Offset(0));
}

/// If a sync fails because a resource ran out, the process keeps running and rewrites the data.
#[test]
fn rewrite_makes_a_log_durable_after_a_failed_sync() {
    for seed in 0..24 {
        let (disk, mut log) = new_log(small_segments());
        for _ in 0..40 {
            append(&mut log, &sized_batch(3, 60));
        }
        fail_sync(&disk, &mut log);

        log.rewrite_unsynced().unwrap();

        assert!(!log.needs_rewrite());
        assert_eq!(log.recovery_point(), Offset(120));
        let there = read_all(&log.view(), Offset::ZERO);
        disk.crash(seed);
        let (log, _) = reopen(&disk, small_segments(), unclean_options(120));
        assert_eq!(read_all(&log.view(), Offset::ZERO), there, "seed {seed}");
    }
}

/// Recovery never rebuilds epochs below the recovery point, so they must be durable before it advances.
#[test]
fn epochs_are_written_again_before_the_recovery_point_passes_them() {
    for seed in 0..24 {
        let (disk, mut log) = new_log(small_segments());
        for epoch in 0..4 {
            log.append_as_leader(None, &values(3), leader_params(epoch))
                .unwrap();
        }
        publish_all(&mut log);
        fail_sync(&disk, &mut log);

        let mut log = kill_and_reopen(&disk, log);
        log.append_as_leader(None, &values(3), leader_params(4)).unwrap();
        sync(&mut log);
        disk.crash(seed);

        let (log, _) = reopen(&disk, small_segments(), unclean_options(15));
        for epoch in 0..4 {
            let end = EpochEnd::At {
                epoch: LeaderEpoch(epoch),
                end: Offset(3 * (i64::from(epoch) + 1)),
            };
            let found = log
                .view()
                .epochs()
                .end_offset_for(LeaderEpoch(epoch), log.log_end());
            assert_eq!(found, end, "seed {seed}");
        }
    }
}

/// Startup may open ten thousand such logs.
#[test]
fn fully_synced_log_is_not_rewritten_on_open() {
    let (disk, mut log) = new_log(small_segments());
    append(&mut log, &values(20));
    sync(&mut log);
    let before = disk.writes_and_syncs();
    let log = kill_and_reopen(&disk, log);
    assert_eq!(disk.writes_and_syncs(), before);
    assert_eq!(log.log_end(), Offset(20));
}

/// The producer lost its connection during the sync, so the first attempt got no response.
#[test]
fn duplicate_is_acknowledged_only_after_the_original_is_durable() {
    let config = LogConfig {
        flush_messages: 5,
        ..small_segments()
    };
    let (_disk, mut log) = new_log(config);
    let batch = idempotent_batch(9, 0, 0, 2);
    assert_eq!(append(&mut log, &batch).sync, SyncAction::None);

    let again = append(&mut log, &batch);
    assert_eq!(
        (again.outcome, again.sync),
        (AppendOutcome::Duplicate, SyncAction::BeforeResponse)
    );

    sync(&mut log);
    let again = append(&mut log, &batch);
    assert_eq!(
        (again.outcome, again.sync),
        (AppendOutcome::Duplicate, SyncAction::None)
    );
}

/// Regression: a single segment held all records on a full disk. Deleting every record freed no space.
#[test]
fn fully_deleted_active_segment_is_removed_on_a_full_disk() {
    let (disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &idempotent_batch(9, 0, 0, 30));
    disk.set_capacity(Some(0));
    log.increment_log_start(Offset(30)).unwrap();

    let deleted = log.delete_old_segments(NOW).unwrap();

    assert_eq!(deleted.len(), 1);
    for path in deleted.iter().flat_map(|segment| &segment.paths) {
        disk.remove_file(path).unwrap();
    }
    disk.set_capacity(None);
    assert_eq!(
        append(&mut log, &idempotent_batch(9, 0, 30, 1)).first_offset,
        Offset(30)
    );
    let name = dir().join("00000000000000000030.log");
    assert!(disk.open(&name, OpenMode::Read).is_ok());
}
