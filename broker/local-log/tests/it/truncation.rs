//! Truncation at both ends of a log, and the state that is removed with the records.

use host::{Disk, WallMs};
use ids::{LeaderEpoch, Offset};
use local_log::{
    AppendOutcome, CleanupPolicy, DeletionReason, EpochEnd, FirstBatch, Log, LogConfig, OpenOptions,
    ReadError, SyncAction,
};

use crate::support::failing_disk::FailingDisk;
use crate::support::*;

fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 1_000,
        index_interval_bytes: 100,
        retention_ms: None,
        ..LogConfig::default()
    }
}

#[test]
fn a_truncated_log_is_as_if_it_had_never_been_longer() {
    for end in [0, 3, 27, 30, 57, 60] {
        let (_disk, mut short) = new_log(small_segments());
        let (disk, mut long) = new_log(small_segments());
        for n in 0..20 {
            let batch = idempotent_batch(9, 0, n * 3, 3);
            if n * 3 < end {
                append(&mut short, &batch);
            }
            append(&mut long, &batch);
        }
        long.truncate_to(Offset(end.into())).unwrap();
        assert_eq!(long.bounds(), short.bounds(), "{end}");
        for log in [&mut short, &mut long] {
            append(log, &idempotent_batch(9, 0, end, 3));
            append(log, &values(40));
        }
        assert_eq!(
            read_all(&long.view(), Offset::ZERO),
            read_all(&short.view(), Offset::ZERO),
            "{end}"
        );
        let (found, report) = reopen(&disk, small_segments(), unclean_options(0));
        assert_eq!((found.log_end(), report.truncated_tail), (long.log_end(), None));
    }
}

#[test]
fn truncation_inside_a_batch_removes_the_whole_batch() {
    let (_disk, mut log) = new_log(small_segments());
    append(&mut log, &values(3));
    append(&mut log, &values(3));
    log.truncate_to(Offset(4)).unwrap();
    assert_eq!(log.log_end(), Offset(3));
}

#[test]
fn truncation_lowers_epochs_high_watermark_and_recovery_point() {
    let (_disk, mut log) = new_log(small_segments());
    for epoch in 0..4 {
        log.append_as_leader(None, &values(5), leader_params(epoch))
            .unwrap();
    }
    publish_all(&mut log);
    sync(&mut log);
    log.truncate_to(Offset(10)).unwrap();

    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(1)));
    assert_eq!(log.recovery_point(), Offset(10));
    let bounds = log.view().bounds();
    assert_eq!(
        (bounds.high_watermark, bounds.last_stable, bounds.log_end),
        (Offset(10), Offset(10), Offset(10))
    );
    let end = |epoch| log.view().end_offset_for_epoch(LeaderEpoch(epoch));
    assert_eq!(
        end(0),
        EpochEnd::At {
            epoch: LeaderEpoch(0),
            end: Offset(5)
        }
    );
    assert_eq!(
        end(1),
        EpochEnd::At {
            epoch: LeaderEpoch(1),
            end: Offset(10)
        }
    );
    assert_eq!(end(2), EpochEnd::Undefined);
}

/// A replica led for an epoch without writing and lost leadership. The new leader does not know that epoch and reports
/// the same divergence, at the log end, for every fetch. The epoch must be removed, or this repeats forever.
#[test]
fn truncation_to_the_log_end_removes_an_empty_epoch() {
    let (_disk, mut log) = new_log(small_segments());
    log.append_as_leader(None, &values(5), leader_params(0)).unwrap();
    log.assign_epoch_start(LeaderEpoch(1));
    publish_all(&mut log);
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(1)));

    log.truncate_to(Offset(5)).unwrap();

    assert_eq!(log.log_end(), Offset(5));
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(0)));
    assert_eq!(
        log.view().end_offset_for_epoch(LeaderEpoch(1)),
        EpochEnd::Undefined
    );
}

#[test]
fn truncation_rolls_back_producer_state() {
    let (_disk, mut log) = new_log(small_segments());
    for n in 0..30 {
        append(&mut log, &idempotent_batch(9, 0, n, 1));
    }
    log.truncate_to(Offset(17)).unwrap();
    refusal(log.append_as_leader(None, &idempotent_batch(9, 0, 18, 1), leader_params(0)));
    assert_eq!(
        append(&mut log, &idempotent_batch(9, 0, 17, 1)).first_offset,
        Offset(17)
    );
}

/// A starting broker may become leader of thousands of logs at once, and most never receive a record.
#[test]
fn a_new_leader_knows_its_epoch_at_once_and_writes_it_with_the_first_record() {
    let (disk, mut log) = new_log(small_segments());
    append(&mut log, &values(5));
    let written = || {
        let text = disk.read_file(&dir().join("leader-epoch-checkpoint"), 100);
        String::from_utf8(text.unwrap()).unwrap()
    };
    log.assign_epoch_start(LeaderEpoch(7));
    log.assign_epoch_start(LeaderEpoch(6));

    let end = EpochEnd::At {
        epoch: LeaderEpoch(7),
        end: Offset(5),
    };
    assert_eq!(log.view().end_offset_for_epoch(LeaderEpoch(7)), end);
    assert_eq!(written(), "0\n1\n0 0\n");

    log.append_as_leader(None, &values(1), leader_params(7)).unwrap();
    assert_eq!(written(), "0\n2\n0 0\n7 5\n");
}

#[test]
fn a_restart_forgets_an_epoch_in_which_nothing_was_written() {
    let (disk, mut log) = new_log(small_segments());
    append(&mut log, &values(5));
    log.assign_epoch_start(LeaderEpoch(7));

    let (log, _) = reopen(&disk, small_segments(), unclean_options(0));
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(0)));
}

#[test]
fn full_truncation_clears_segments_epochs_and_producers() {
    let (disk, mut log) = new_log(small_segments());
    for n in 0..30 {
        append(&mut log, &idempotent_batch(9, 0, n, 1));
    }
    log.truncate_fully_and_start_at(Offset(1_000)).unwrap();

    let bounds = log.view().bounds();
    assert_eq!(
        (bounds.log_start, bounds.high_watermark, bounds.log_end),
        (Offset(1_000), Offset(1_000), Offset(1_000))
    );
    assert_eq!(log.latest_epoch(), None);
    assert_eq!(files(&disk, ".log"), ["00000000000000001000.log"]);
    assert_eq!(files(&disk, ".snapshot"), Vec::<String>::new());
    assert_eq!(
        append(&mut log, &idempotent_batch(9, 0, 5, 1)).first_offset,
        Offset(1_000)
    );
}

/// A new follower restarted at the leader's log start, joined the ISR without an append, and shut down cleanly. After a
/// power loss its log had no topic ID, so it led from offset 0.
#[test]
fn a_log_that_starts_above_zero_keeps_its_topic_id_after_a_power_loss() {
    for seed in 0..16 {
        let (disk, mut log) = new_log(small_segments());
        log.truncate_fully_and_start_at(Offset(19)).unwrap();
        if let Some(job) = log.close().unwrap() {
            log.finish_sync(job.run().unwrap());
        }
        disk.crash(seed);

        let (reopened, _) = reopen(&disk, small_segments(), unclean_options(0));
        assert_eq!(
            (reopened.topic_id(), reopened.log_end()),
            (log.topic_id(), Offset(19))
        );
    }
}

/// The old epoch seemed to reach up to the new start, so the empty log won an election against a longer one.
#[test]
fn full_truncation_on_a_full_disk_leaves_no_epoch_for_a_restart() {
    let (disk, mut log) = new_log(small_segments());
    append(&mut log, &values(5));
    disk.set_capacity(Some(0));
    log.truncate_fully_and_start_at(Offset(1_000)).unwrap();
    disk.set_capacity(None);

    let (log, _) = reopen(&disk, small_segments(), unclean_options(0));
    assert_eq!((log.log_end(), log.latest_epoch()), (Offset(1_000), None));
}

#[test]
fn the_log_start_only_rises_and_need_not_be_a_boundary() {
    let (_disk, mut log) = new_log(small_segments());
    for _ in 0..10 {
        append(&mut log, &values(3));
    }
    log.publish(Offset(20), Offset(20));
    assert_eq!(log.increment_log_start(Offset(7)).unwrap(), Offset(7));
    assert_eq!(log.increment_log_start(Offset(5)).unwrap(), Offset(7));
    assert!(matches!(
        log.increment_log_start(Offset(21)),
        Err(ReadError::OffsetOutOfRange { .. })
    ));

    let view = log.view();
    assert!(view.read(Offset(6), Offset(30), 100, FirstBatch::Always).is_err());
    let slice = view
        .read(Offset(7), Offset(30), 100, FirstBatch::Always)
        .unwrap()
        .unwrap();
    assert_eq!(slice.base_offset, Offset(6));
}

#[test]
fn segments_below_the_log_start_are_deleted_and_open_slices_stay_readable() {
    let (disk, mut log) = new_log(LogConfig {
        cleanup: CleanupPolicy::Compact,
        ..small_segments()
    });
    for n in 0..30 {
        let mut builder = wire::batch::BatchBuilder::new(wire::codec::Codec::None);
        builder.append(NOW.0 + n, Some(b"k"), Some(&[b'x'; 60]), &[]);
        append(&mut log, &build_parsed(builder));
    }
    let view = log.view();
    let slice = view
        .read(Offset(0), Offset(30), 10_000, FirstBatch::Always)
        .unwrap()
        .unwrap();
    let before = slice.read().unwrap();
    log.increment_log_start(Offset(17)).unwrap();
    let deleted = log.delete_old_segments(NOW).unwrap();

    assert!(
        !deleted.is_empty()
            && deleted
                .iter()
                .all(|removed| removed.reason == DeletionReason::LogStart)
    );
    assert_eq!(slice.read().unwrap(), before);
    assert!(
        deleted
            .iter()
            .flat_map(|removed| &removed.paths)
            .all(|path| disk.exists(path).unwrap())
    );
    assert!(
        files(&disk, ".log")[0]
            .trim_end_matches(".log")
            .parse::<i64>()
            .unwrap()
            <= 17
    );
    let options = OpenOptions {
        log_start: Offset(17),
        ..unclean_options(0)
    };
    let (log, _) = reopen(&disk, small_segments(), options);
    assert_eq!((log.log_start(), log.log_end()), (Offset(17), Offset(30)));
    assert_eq!(files(&disk, ".deleted"), Vec::<String>::new());
}

#[test]
fn retention_by_size_keeps_at_least_the_limit_and_never_passes_the_watermark() {
    let (_disk, mut log) = new_log(LogConfig {
        retention_bytes: Some(2_500),
        ..small_segments()
    });
    for _ in 0..40 {
        append(&mut log, &sized_batch(1, 100));
    }
    let size = log.view().size_bytes();
    log.publish(Offset(12), Offset(12));
    let first: Vec<_> = log
        .delete_old_segments(NOW)
        .unwrap()
        .iter()
        .map(|deleted| deleted.reason)
        .collect();
    assert_eq!(first, [DeletionReason::Size, DeletionReason::Size]);
    assert_eq!(log.log_start(), Offset(10));

    publish_all(&mut log);
    log.delete_old_segments(NOW).unwrap();
    let kept = log.view().size_bytes();
    assert!((2_500..3_500).contains(&kept), "{kept} of {size}");
}

#[test]
fn time_retention_can_delete_every_record() {
    let (disk, mut log) = new_log(LogConfig {
        retention_ms: Some(1_000),
        ..small_segments()
    });
    for n in 0..20 {
        append(&mut log, &batch_at(NOW.0 + n));
    }
    assert_eq!(log.delete_old_segments(WallMs(NOW.0 + 1_000)).unwrap(), []);
    let deleted = log.delete_old_segments(WallMs(NOW.0 + 1_020)).unwrap();

    assert!(
        deleted
            .iter()
            .all(|removed| removed.reason == DeletionReason::Age)
    );
    assert_eq!((log.log_start(), log.log_end()), (Offset(20), Offset(20)));
    assert_eq!(files(&disk, ".log"), ["00000000000000000020.log"]);
    assert_eq!(log.delete_old_segments(WallMs(i64::MAX)).unwrap(), []);
    assert_eq!(append(&mut log, &batch_at(NOW.0)).first_offset, Offset(20));
}

/// Regression: segments that could not be renamed stayed on disk. The next start loaded them, and consumers skipped the
/// gap after them without an error.
#[test]
fn deleted_segments_stay_deleted_if_the_directory_has_no_room_for_new_names() {
    let (disk, mut log) = new_log(small_segments());
    for _ in 0..40 {
        append(&mut log, &sized_batch(1, 100));
    }
    publish_all(&mut log);
    for (start, is_full) in [(10, true), (30, false)] {
        disk.set_inodes_exhausted(is_full);
        log.increment_log_start(Offset(start)).unwrap();
        log.delete_old_segments(NOW).unwrap();
    }

    let (log, _) = reopen(&disk, small_segments(), unclean_options(0));
    assert_eq!((log.log_start(), log.log_end()), (Offset(30), Offset(40)));
}

/// Operators delete records to free space, so deletion must not need space itself.
#[test]
fn records_can_be_deleted_on_a_full_disk() {
    let config = LogConfig {
        retention_ms: Some(1_000),
        ..small_segments()
    };
    let (disk, mut log) = new_log(config.clone());
    for n in 0..40 {
        let epoch = i32::try_from(n).unwrap() / 5;
        log.append_as_leader(None, &batch_at(NOW.0 + n), leader_params(epoch))
            .unwrap();
    }
    publish_all(&mut log);
    disk.set_capacity(Some(0));

    assert_eq!(log.increment_log_start(Offset(12)).unwrap(), Offset(12));
    let deleted = log.delete_old_segments(WallMs(NOW.0 + 1_040)).unwrap();
    let kept = files(&disk, ".log");
    assert_eq!(
        kept.len(),
        1,
        "all but the last, which needs a next one: {kept:?}"
    );
    assert!(!deleted.is_empty());

    disk.set_capacity(None);
    log.append_as_leader(None, &values(1), leader_params(7)).unwrap();
    let (end, epochs_before) = (log.log_end(), log.view().epochs());
    let options = OpenOptions {
        log_start: log.log_start(),
        ..unclean_options(0)
    };
    drop(log);
    let (log, report) = reopen(&disk, config, options);
    assert_eq!((log.log_end(), report.truncated_tail), (end, None));
    assert_eq!(log.view().epochs(), epochs_before);
}

/// Regression: a follower truncated on a full disk, where indexes and epochs could not be written. The producer state
/// still contained the truncated batch, so as leader the replica acknowledged its retry without storing it.
#[test]
fn truncation_on_a_full_disk_rolls_back_producer_state() {
    let config = small_segments();
    for end in 0..30 {
        let (disk, mut log) = new_log(config.clone());
        let batches: Vec<_> = (0..30).map(|n| idempotent_batch(9, 0, n, 1)).collect();
        for (n, batch) in batches.iter().enumerate() {
            log.append_as_leader(None, batch, leader_params(n as i32 / 5))
                .unwrap();
        }
        disk.set_capacity(Some(0));

        assert_eq!(log.truncate_to(Offset(end)).unwrap(), SyncAction::BeforeResponse);

        assert_eq!(log.log_end(), Offset(end));
        let kept = log.view().epochs();
        assert!(
            kept.entries().iter().all(|entry| entry.start < Offset(end)),
            "{kept:?}"
        );
        disk.set_capacity(None);
        for (n, batch) in batches.iter().enumerate().skip(end as usize) {
            let appended = log.append_as_leader(None, batch, leader_params(6)).unwrap();
            assert_eq!(
                (appended.outcome, appended.first_offset),
                (AppendOutcome::Written, Offset(n as i64)),
                "cut to {end}"
            );
        }
        publish_all(&mut log);
        let (before, epochs_before) = (read_all(&log.view(), Offset::ZERO), log.view().epochs());
        drop(log);
        let (log, report) = reopen(&disk, config.clone(), unclean_options(0));
        assert_eq!(report.truncated_tail, None, "cut to {end}");
        assert!(read_all(&log.view(), Offset::ZERO) == before, "cut to {end}");
        assert_eq!(log.view().epochs(), epochs_before, "cut to {end}");
    }
}

/// A process was killed between a truncation to the recovery point and its sync. The next process found nothing to check, and
/// went on writing. A power loss then restored the truncated records, in the place of the new ones or before their segment.
#[test]
fn records_that_a_killed_process_truncated_do_not_return_after_an_append() {
    let fits = values(3);
    let needs_a_roll = sized_batch(3, 300);
    for (batch, seed) in [fits, needs_a_roll].iter().cycle().zip(0..32) {
        let (disk, mut log) = new_log(small_segments());
        append(&mut log, &values(11));
        append(&mut log, &sized_batch(3, 20));
        sync(&mut log);
        let _never_synced = log.truncate_to(Offset(11)).unwrap();
        let before = read_all(&log.view(), Offset::ZERO);
        drop(log);

        let (mut log, _) = reopen(&disk, small_segments(), unclean_options(11));
        log.append_as_leader(None, batch, leader_params(1)).unwrap();
        let after = read_all(&log.view(), Offset::ZERO);
        disk.crash(seed);

        let (log, _) = reopen(&disk, small_segments(), unclean_options(11));
        let left = read_all(&log.view(), Offset::ZERO);
        assert!(left == before || left == after, "seed {seed}");
    }
}

/// A start after a graceful stop takes the files as they are. A sync that is out of file descriptors leaves segments out, and
/// the recovery point, which is already at the end, does not show that.
#[test]
fn records_that_a_killed_process_truncated_do_not_return_after_a_graceful_stop() {
    for nth in 1.. {
        let (disk, mut log) = new_log(small_segments());
        append(&mut log, &values(11));
        append(&mut log, &sized_batch(3, 20));
        sync(&mut log);
        let _never_synced = log.truncate_to(Offset(11)).unwrap();
        drop(log);

        let short = FailingDisk::new(&disk, 0);
        let host = host_on(short.clone());
        let (mut log, _) = Log::open(&host, &dir(), small_segments(), unclean_options(11), NOW).unwrap();
        short.fail_nth(nth);
        let mut close = || {
            if log.needs_rewrite() {
                log.rewrite_unsynced()?;
            }
            log.close()?.map(|job| job.run()).transpose()
        };
        close().or_else(|_| close()).unwrap();
        disk.crash_and_lose_unsynced();

        let (log, _) = reopen(&disk, small_segments(), clean_options());
        assert_eq!(log.log_end(), Offset(11), "call {nth}");
        if !short.has_failed() {
            break;
        }
    }
}
