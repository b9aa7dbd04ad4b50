//! Opening a log after a clean shutdown, a kill, a power loss or corruption.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use host::{Disk, OpenMode, SimDisk};
use ids::{LeaderEpoch, Offset};
use local_log::{
    AppendError, AppendOutcome, EpochEntry, LeaderEpochCache, Log, LogConfig, LogFault, OpenOptions,
    OpenReport, TimestampedOffset,
};
use proptest::prelude::*;
use wire::batch::{Batch, BatchBuilder, Batches, ProducerState};
use wire::codec::Codec;

use crate::support::*;

fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 2_000,
        index_interval_bytes: 200,
        ..LogConfig::default()
    }
}

/// 40 batches of 3 records over several segments.
fn filled_log(config: LogConfig) -> (SimDisk, Log) {
    let (disk, mut log) = new_log(config);
    for _ in 0..40 {
        append(&mut log, &sized_batch(3, 30));
    }
    (disk, log)
}

#[test]
fn clean_shutdown_needs_no_recovery() {
    let (disk, mut log) = filled_log(small_segments());
    let job = log.close().unwrap().unwrap();
    log.finish_sync(job.run().unwrap());
    let before = read_all(&log.view(), Offset::ZERO);
    disk.crash(1);
    let (log, report) = reopen(&disk, small_segments(), clean_options());

    assert_eq!(
        (
            report.scanned_bytes,
            report.rebuilt_segments,
            report.truncated_tail
        ),
        (0, 0, None)
    );
    assert_eq!((log.log_end(), log.recovery_point()), (Offset(120), Offset(120)));
    assert_eq!(read_all(&log.view(), Offset::ZERO), before);
}

#[test]
fn a_killed_process_loses_nothing() {
    let (disk, log) = filled_log(small_segments());
    let (before, epochs_before) = (read_all(&log.view(), Offset::ZERO), log.view().epochs());
    drop(log);
    let (log, report) = reopen(&disk, small_segments(), unclean_options(0));

    assert_eq!(report.truncated_tail, None);
    assert_eq!(report.scanned_bytes, before.len() as u64);
    assert_eq!(read_all(&log.view(), Offset::ZERO), before);
    assert_eq!(log.view().epochs(), epochs_before);
}

#[test]
fn recovery_begins_near_the_recovery_point() {
    let config = LogConfig {
        index_interval_bytes: 200,
        ..LogConfig::default()
    };
    let (disk, mut log) = filled_log(config.clone());
    sync(&mut log);
    let point = log.recovery_point();
    let size = append(&mut log, &sized_batch(3, 30)).size_bytes;
    let before = read_all(&log.view(), Offset::ZERO);
    drop(log);
    let (mut log, report) = reopen(&disk, config, unclean_options(point.0));

    assert!(report.scanned_bytes < u64::from(size) * 6, "{report:?}");
    assert_eq!(read_all(&log.view(), Offset::ZERO), before);
    // The rebuilt indexes work as if there had been no crash.
    for _ in 0..20 {
        append(&mut log, &sized_batch(3, 30));
    }
    for from in 0..log.log_end().0 {
        assert_eq!(
            batches(&log.view(), Offset(from))[0].header.base_offset,
            from / 3 * 3
        );
    }
}

#[test]
fn corrupt_batch_truncates_the_log_and_removes_later_segments() {
    let (disk, log) = filled_log(small_segments());
    let second = files(&disk, ".log")[1].clone();
    let base: i64 = second.trim_end_matches(".log").parse().unwrap();
    drop(log);
    disk.flip_bit(&dir().join(&second), 170 + 61 + 3, 0).unwrap();
    let (log, report) = reopen(&disk, small_segments(), unclean_options(0));

    let cut = report.truncated_tail.unwrap();
    assert_eq!(cut.log_end, Offset(base + 3));
    assert_eq!(log.log_end(), Offset(base + 3));
    assert_eq!(files(&disk, ".log").len(), 2);
    assert_eq!(offset_ranges(&log.view()).last(), Some(&(base, base + 2)));
}

/// BC-085: invalid batch lengths and an invalid magic byte in the tail.
#[test]
fn invalid_batch_length_truncates_the_tail() {
    for (at, bytes) in [
        (8, &0x7fff_ffff_i32.to_be_bytes()[..]),
        (8, &0_i32.to_be_bytes()),
        (8, &(-5_i32).to_be_bytes()),
        (16, &[9]),
    ] {
        let (disk, mut log) = new_log(LogConfig::default());
        let size = append(&mut log, &sized_batch(3, 30)).size_bytes;
        for _ in 0..5 {
            append(&mut log, &sized_batch(3, 30));
        }
        drop(log);
        let file = disk
            .open(&dir().join(&files(&disk, ".log")[0]), OpenMode::Write)
            .unwrap();
        file.write_at(bytes, u64::from(size) * 3 + at).unwrap();
        let (log, report) = reopen(&disk, LogConfig::default(), unclean_options(0));

        assert_eq!(log.log_end(), Offset(9));
        assert_eq!(report.truncated_tail.unwrap().removed_bytes, u64::from(size) * 3);
        assert_eq!(file.len().unwrap(), u64::from(size) * 3);
    }
}

/// A log was truncated, a newer leader's batch was appended, and power was lost before the truncation was durable. The
/// truncated batches reappear after the newer batch, intact and with contiguous offsets.
#[test]
fn decreasing_leader_epoch_truncates_the_log() {
    let (disk, mut log) = new_log(LogConfig::default());
    let size = log
        .append_as_leader(None, &sized_batch(3, 30), leader_params(4))
        .unwrap()
        .size_bytes;
    for _ in 0..5 {
        log.append_as_leader(None, &sized_batch(3, 30), leader_params(4))
            .unwrap();
    }
    drop(log);
    let file = disk
        .open(&dir().join(&files(&disk, ".log")[0]), OpenMode::Write)
        .unwrap();
    let leader_epoch_at = 12;
    let fourth = u64::from(size) * 3 + leader_epoch_at;
    file.write_at(&3_i32.to_be_bytes(), fourth).unwrap();
    let (log, report) = reopen(&disk, LogConfig::default(), unclean_options(0));

    assert_eq!(log.log_end(), Offset(9));
    assert_eq!(
        report.truncated_tail.unwrap().reason,
        "a batch of leader epoch 3 follows a batch of leader epoch 4"
    );
}

/// BC-084, first half.
#[test]
fn recovery_point_past_the_log_end_is_lowered() {
    let (disk, log) = filled_log(LogConfig::default());
    drop(log);
    let file = disk
        .open(&dir().join(&files(&disk, ".log")[0]), OpenMode::Write)
        .unwrap();
    file.set_len(file.len().unwrap() / 2).unwrap();
    let (log, _) = reopen(&disk, LogConfig::default(), unclean_options(1_000));

    assert_eq!(log.log_end(), Offset(60));
    assert_eq!(log.recovery_point(), Offset(60));
}

/// BC-084, second half.
#[test]
fn log_that_ends_before_its_start_offset_restarts_there() {
    let (disk, mut log) = filled_log(small_segments());
    log.append_as_leader(None, &idempotent_batch(9, 0, 0, 1), leader_params(3))
        .unwrap();
    drop(log);
    let options = OpenOptions {
        log_start: Offset(500),
        high_watermark: Offset(500),
        ..unclean_options(0)
    };
    let (mut log, _) = reopen(&disk, small_segments(), options);

    assert_eq!((log.log_start(), log.log_end()), (Offset(500), Offset(500)));
    assert_eq!(log.bounds().high_watermark, Offset(500));
    assert_eq!(log.latest_epoch(), None);
    assert_eq!(
        append(&mut log, &idempotent_batch(9, 0, 7, 1)).first_offset,
        Offset(500)
    );
}

#[test]
fn crash_leftovers_are_removed() {
    let (disk, log) = filled_log(LogConfig::default());
    drop(log);
    for name in [
        "00000000000000000000.log.deleted",
        "leader-epoch-checkpoint.tmp",
        "00000000000000000077.index",
    ] {
        disk.open(&dir().join(name), OpenMode::CreateNew)
            .unwrap()
            .write_at(b"x", 0)
            .unwrap();
    }
    let (_log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));
    for suffix in [".deleted", ".tmp", "77.index"] {
        assert_eq!(files(&disk, suffix), Vec::<String>::new());
    }
}

#[test]
fn epochs_are_rebuilt_when_their_checkpoint_is_torn() {
    for damage in [None, Some(&b""[..]), Some(b"0\n2\n0 0\n5"), Some(b"\xff\xfe")] {
        for options in [unclean_options(0), clean_options()] {
            let (disk, mut log) = new_log(small_segments());
            append(&mut log, &values(3));
            log.append_as_leader(None, &values(3), leader_params(5)).unwrap();
            let job = log.close().unwrap().unwrap();
            log.finish_sync(job.run().unwrap());
            let epochs_before = log.view().epochs();
            assert_eq!(
                epochs_before.entries()[1],
                EpochEntry {
                    epoch: LeaderEpoch(5),
                    start: Offset(3)
                }
            );
            drop(log);
            let path = dir().join("leader-epoch-checkpoint");
            disk.remove_file(&path).unwrap();
            if let Some(bytes) = damage {
                disk.open(&path, OpenMode::CreateNew)
                    .unwrap()
                    .write_at(bytes, 0)
                    .unwrap();
            }
            let (log, _) = reopen(&disk, small_segments(), options);
            assert_eq!(log.view().epochs(), epochs_before);
        }
    }
}

/// Regression: a crash lost the log start offset after the epochs below it were removed. The records came back without
/// epochs, and a follower that had diverged among them was not truncated.
#[test]
fn epochs_are_restored_for_records_that_come_back_below_the_log_start() {
    for log_start in [4, 6, 7, 9] {
        for options in [unclean_options(9), clean_options()] {
            let (disk, mut log) = new_log(small_segments());
            for epoch in [0, 2, 5] {
                log.append_as_leader(None, &values(3), leader_params(epoch))
                    .unwrap();
            }
            publish_all(&mut log);
            let all_epochs = log.view().epochs();
            let job = log.close().unwrap().unwrap();
            log.finish_sync(job.run().unwrap());
            drop(log);
            let log_start = Offset(log_start);
            let (log, _) = reopen(&disk, small_segments(), OpenOptions { log_start, ..options });
            assert_eq!(log.view().epochs().epoch_for_offset(Offset(0)), None);
            drop(log);

            let (log, _) = reopen(&disk, small_segments(), options);
            assert_eq!(log.view().epochs(), all_epochs, "{log_start}");
        }
    }
}

#[test]
fn producer_state_is_restored_from_the_snapshot_and_later_batches() {
    for options in [unclean_options(0), unclean_options(60)] {
        let (disk, mut log) = new_log(small_segments());
        for n in 0..60 {
            append(&mut log, &idempotent_batch(9, 0, n, 1));
        }
        assert!(files(&disk, ".snapshot").len() > 1);
        drop(log);
        let (mut log, _) = reopen(&disk, small_segments(), options);

        append(&mut log, &idempotent_batch(9, 0, 60, 1));
        assert_eq!(log.log_end(), Offset(61));
        append(&mut log, &idempotent_batch(9, 0, 59, 1));
        assert_eq!(log.log_end(), Offset(61));
        refusal(log.append_as_leader(None, &idempotent_batch(9, 0, 62, 1), leader_params(0)));
    }
}

#[test]
fn a_damaged_snapshot_is_dropped_and_an_older_one_used() {
    let (disk, mut log) = new_log(small_segments());
    for n in 0..60 {
        append(&mut log, &idempotent_batch(9, 0, n, 1));
    }
    let job = log.close().unwrap().unwrap();
    log.finish_sync(job.run().unwrap());
    drop(log);
    let newest = files(&disk, ".snapshot").pop().unwrap();
    disk.flip_bit(&dir().join(&newest), 9, 2).unwrap();
    let (mut log, _) = reopen(&disk, small_segments(), clean_options());

    assert!(!files(&disk, ".snapshot").contains(&newest));
    append(&mut log, &idempotent_batch(9, 0, 60, 1));
    refusal(log.append_as_leader(None, &idempotent_batch(9, 0, 62, 1), leader_params(0)));
}

#[test]
fn missing_index_is_rebuilt_even_after_a_clean_shutdown() {
    let (disk, mut log) = filled_log(small_segments());
    let job = log.close().unwrap().unwrap();
    log.finish_sync(job.run().unwrap());
    let before = read_all(&log.view(), Offset::ZERO);
    drop(log);
    let names = files(&disk, ".index");
    let bytes: Vec<_> = names
        .iter()
        .map(|name| disk.read_file(&dir().join(name), 1 << 20).unwrap())
        .collect();
    for name in &names {
        disk.remove_file(&dir().join(name)).unwrap();
    }
    let (mut log, report) = reopen(&disk, small_segments(), clean_options());

    assert_eq!(report.rebuilt_segments as usize, names.len());
    assert_eq!(read_all(&log.view(), Offset::ZERO), before);
    log.release_idle().unwrap();
    for (name, bytes) in names.iter().zip(bytes) {
        assert_eq!(
            disk.read_file(&dir().join(name), 1 << 20).unwrap(),
            bytes,
            "{name}"
        );
    }
}

#[test]
fn short_log_is_recovered_without_writes_and_ignores_its_stale_time_index() {
    let (disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &batch_at(NOW.0));
    sync(&mut log);
    let kept = log.view().size_bytes();
    append(&mut log, &batch_at(NOW.0 + 5));
    log.release_idle().unwrap();
    drop(log);
    let segment = dir().join(&files(&disk, ".log")[0]);
    disk.open(&segment, OpenMode::Write)
        .unwrap()
        .set_len(kept)
        .unwrap();
    let newest = |log: &Log| {
        log.view()
            .max_timestamp(log.log_end())
            .unwrap()
            .unwrap()
            .timestamp
    };

    let before = disk.writes_and_syncs();
    let (mut log, _) = reopen(&disk, LogConfig::default(), unclean_options(1));
    log.release_after_open().unwrap();
    assert_eq!(
        (disk.writes_and_syncs(), files(&disk, "index").len()),
        (before, 2)
    );
    assert_eq!(newest(&log), NOW.0);

    let job = log.close().unwrap().unwrap();
    log.finish_sync(job.run().unwrap());
    disk.crash(1);
    assert_eq!(
        newest(&reopen(&disk, LogConfig::default(), clean_options()).0),
        NOW.0
    );
}

/// An operation on the log before the power loss.
#[derive(Clone, Debug)]
enum Step {
    Append(usize, usize),
    Sync,
    Truncate(u8),
    Checkpoint,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => (1..6_usize, 1..200_usize).prop_map(|(count, size)| Step::Append(count, size)),
        2 => Just(Step::Sync),
        1 => (0..100_u8).prop_map(Step::Truncate),
        1 => Just(Step::Checkpoint),
    ];
    proptest::collection::vec(step, 1..40)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 192, failure_persistence: None, ..ProptestConfig::default() })]

    /// After a power loss at any point, synced data survives, only written data is served, and appends still work. A
    /// recovery point is checkpointed only after the sync that advanced it.
    #[test]
    fn nothing_synced_is_lost_and_nothing_else_is_served(steps in steps(), seed in any::<u64>()) {
        let config = small_segments();
        let (disk, mut log) = new_log(config.clone());
        sync(&mut log);
        let mut synced = read_all(&log.view(), Offset::ZERO);
        let mut checkpointed = Offset::ZERO;
        let mut epoch = 0;
        for step in steps {
            match step {
                Step::Append(count, size) => {
                    log.append_as_leader(None, &sized_batch(count, size), leader_params(epoch)).unwrap();
                    publish_all(&mut log);
                }
                Step::Sync => {
                    sync(&mut log);
                    synced = read_all(&log.view(), Offset::ZERO);
                }
                Step::Truncate(percent) => {
                    // Like a follower: truncate at a batch boundary and checkpoint the recovery point again.
                    let end = log.log_end().0 * i64::from(percent) / 100;
                    let bases: Vec<_> = offset_ranges(&log.view()).iter().map(|span| span.0).collect();
                    let end = bases.into_iter().rev().find(|base| *base <= end).unwrap_or(0);
                    log.truncate_to(Offset(end)).unwrap();
                    sync(&mut log);
                    log.assign_epoch_start(LeaderEpoch(epoch + 1));
                    epoch += 1;
                    sync(&mut log);
                    synced = read_all(&log.view(), Offset::ZERO);
                    checkpointed = checkpointed.min(log.recovery_point());
                }
                Step::Checkpoint => checkpointed = log.recovery_point(),
            }
        }
        let written = read_all(&log.view(), Offset::ZERO);
        drop(log);
        disk.crash(seed);
        let (mut log, _) = reopen(&disk, config.clone(), unclean_options(checkpointed.0));
        let found = read_all(&log.view(), Offset::ZERO);

        prop_assert!(found.len() >= synced.len() && found[..synced.len()] == synced[..], "synced bytes are lost");
        prop_assert!(written.starts_with(&found), "bytes that were never written are served");
        let end = log.log_end();
        log.append_as_leader(None, &values(2), leader_params(epoch)).unwrap();
        prop_assert_eq!(log.log_end().0, end.0 + 2);
        prop_assert_eq!(batches(&log.view(), end).len(), 1);
    }

    /// With the last file cut at any position and any garbage after the cut, the complete batches before it are served.
    #[test]
    fn any_torn_tail_ends_at_a_whole_batch(cut in 0..6_000_u64, garbage in proptest::collection::vec(any::<u8>(), 0..90)) {
        let (disk, mut log) = new_log(LogConfig { index_interval_bytes: 200, ..LogConfig::default() });
        for n in 0..40 {
            append(&mut log, &sized_batch(n % 4 + 1, 30));
        }
        let written = read_all(&log.view(), Offset::ZERO);
        drop(log);
        let file = disk.open(&dir().join(&files(&disk, ".log")[0]), OpenMode::Write).unwrap();
        let cut = cut.min(written.len() as u64);
        file.set_len(cut).unwrap();
        file.write_at(&garbage, cut).unwrap();
        let (log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));

        let whole: usize = Batches::new(written.slice(..cut as usize)).map(|b| b.unwrap().bytes.len()).sum();
        let found = read_all(&log.view(), Offset::ZERO);
        // The garbage may happen to equal the original bytes.
        prop_assert!(whole <= found.len() && written.starts_with(&found), "{} of {whole}", found.len());
    }

    /// For any file contents, opening neither panics nor serves a batch with a wrong checksum.
    #[test]
    fn corruption_never_panics(flips in proptest::collection::vec((any::<prop::sample::Index>(), any::<u16>(), 0..8_u8), 1..12), clean_end in any::<bool>()) {
        let (disk, mut log) = new_log(small_segments());
        for n in 0..30 {
            append(&mut log, &idempotent_batch(9, 0, n * 3, 3));
        }
        let job = log.close().unwrap().unwrap();
        log.finish_sync(job.run().unwrap());
        drop(log);
        let names: Vec<_> = disk.list(&dir()).unwrap().into_iter().filter(|e| e.size_bytes > 0).collect();
        for (which, at, bit) in flips {
            let entry = which.get(&names);
            disk.flip_bit(&dir().join(&entry.name), u64::from(at) % entry.size_bytes, bit).unwrap();
        }
        let options = if clean_end { clean_options() } else { unclean_options(0) };
        match Log::open(&host_on(disk.clone()), &dir(), small_segments(), options, NOW) {
            // If the whole first segment is corrupt, its offsets are lost too.
            Ok((log, _)) if !clean_end => {
                let view = log.view();
                for offset in view.bounds().log_start.0..log.log_end().0 {
                    match view.read(Offset(offset), log.log_end(), 1, local_log::FirstBatch::Always) {
                        Ok(None) => {}
                        Ok(Some(slice)) => Batch::parse(&slice.read().unwrap().into()).unwrap().check().unwrap(),
                        // No checksum covers it, so it is left to a repair.
                        Err(error) => prop_assert!(view.is_damaged() && error.to_string().contains("leader epoch"), "{error}"),
                    }
                }
            }
            // A cleanly closed log is not verified. If it cannot even be scanned, nothing is deleted.
            Ok(_) => {}
            Err(e) => prop_assert!(clean_end && matches!(e, LogFault::Corrupt { .. }), "{e}"),
        }
    }
}

#[test]
fn opening_an_empty_directory_begins_a_log() {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/logs/orders-0")).unwrap();
    let (mut log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));
    assert_eq!(log.topic_id(), None);
    append(&mut log, &values(1));
    assert_eq!(log.log_end(), Offset(1));
}

fn write_segment_file(disk: &SimDisk, base: i64, bytes: &[u8]) {
    let path = dir().join(format!("{base:020}.log"));
    disk.open(&path, OpenMode::CreateNew)
        .unwrap()
        .write_at(bytes, 0)
        .unwrap();
}

/// Regression: a foreign file named like a segment moved the log end offset, either up, skipping offsets, or down,
/// losing records.
#[test]
fn foreign_file_named_like_a_segment_does_not_move_the_log_end() {
    for options in [clean_options(), unclean_options(0), unclean_options(120)] {
        for (base, bytes) in [(7, &b"junk\n"[..]), (7, b""), (700, b"junk\n"), (700, b"")] {
            let (disk, mut log) = filled_log(small_segments());
            let job = log.close().unwrap().unwrap();
            log.finish_sync(job.run().unwrap());
            let before = read_all(&log.view(), Offset::ZERO);
            drop(log);
            write_segment_file(&disk, base, bytes);
            let (mut log, _) = reopen(&disk, small_segments(), options);

            assert_eq!(log.log_end(), Offset(120), "{base} {bytes:?} {options:?}");
            assert_eq!(read_all(&log.view(), Offset::ZERO), before);
            assert_eq!(append(&mut log, &values(1)).first_offset, Offset(120));
        }
    }
}

#[test]
fn foreign_file_named_like_a_segment_is_renamed_and_reported() {
    let (disk, mut log) = new_log(small_segments());
    assert!(log.close().unwrap().is_some());
    drop(log);
    write_segment_file(&disk, 700, b"junk\n");
    let (mut log, report) = reopen(&disk, small_segments(), clean_options());

    assert_eq!((log.log_start(), log.log_end()), (Offset::ZERO, Offset::ZERO));
    let stray = dir().join("00000000000000000700.log.stray");
    assert_eq!(report.stray_files, std::slice::from_ref(&stray));
    assert_eq!(disk.read_file(&stray, 100).unwrap(), b"junk\n");
    assert_eq!(append(&mut log, &values(1)).first_offset, Offset::ZERO);
}

#[test]
fn foreign_file_before_the_oldest_segment_loses_no_records() {
    let (disk, mut log) = new_log(small_segments());
    log.truncate_fully_and_start_at(Offset(500)).unwrap();
    for _ in 0..40 {
        append(&mut log, &sized_batch(3, 30));
    }
    let job = log.close().unwrap().unwrap();
    log.finish_sync(job.run().unwrap());
    let before = read_all(&log.view(), Offset(500));
    drop(log);
    write_segment_file(&disk, 200, b"junk\n");
    let options = OpenOptions {
        log_start: Offset(500),
        ..clean_options()
    };
    let (log, _) = reopen(&disk, small_segments(), options);

    assert_eq!((log.log_start(), log.log_end()), (Offset(500), Offset(620)));
    assert_eq!(read_all(&log.view(), Offset(500)), before);
}

/// Returns the producer's `n`th single-record batch. Timestamps are 1 ms apart.
fn nth_batch(n: i32) -> Batch {
    let state = ProducerState {
        id: 9,
        epoch: 0,
        base_sequence: n,
    };
    let mut builder = BatchBuilder::new(Codec::None).producer(state);
    builder.append(NOW.0 + i64::from(n), None, Some(b"v"), &[]);
    build_parsed(builder)
}

/// Returns all state that readers can observe.
fn observable_state(log: &mut Log) -> (Bytes, Arc<LeaderEpochCache>, Vec<Option<TimestampedOffset>>) {
    publish_all(log);
    let view = log.view();
    let times = (0..60).map(|n| view.offset_for_timestamp(NOW.0 + n, log.log_end()).unwrap());
    (read_all(&view, Offset::ZERO), view.epochs(), times.collect())
}

/// Regression: every broker restarted with a full disk. The indexes after the recovery point could not be written, so
/// no log opened and no broker served the data.
#[test]
fn log_opens_and_reads_on_a_full_disk_and_appends_when_space_is_freed() {
    let config = indexed_segments(1_000);
    for capacity in (-400..400).step_by(4) {
        let (disk, mut log) = new_log(config.clone());
        for n in 0..60 {
            log.append_as_leader(None, &nth_batch(n), leader_params(n / 20))
                .unwrap();
        }
        let written = observable_state(&mut log);
        drop(log);
        let entries = disk.list(&dir()).unwrap();
        let used: u64 = entries.iter().map(|entry| entry.size_bytes).sum();
        disk.remove_file(&dir().join("leader-epoch-checkpoint")).unwrap();
        disk.set_capacity(used.checked_add_signed(capacity));

        let (mut log, report) = reopen(&disk, config.clone(), unclean_options(0));

        assert_eq!(report.truncated_tail, None, "room {capacity}");
        assert!(observable_state(&mut log) == written, "room {capacity}");
        let repeated = log
            .append_as_leader(None, &nth_batch(59), leader_params(2))
            .unwrap();
        assert_eq!(repeated.outcome, AppendOutcome::Duplicate, "room {capacity}");
        let rejected = log.append_as_leader(None, &sized_batch(1, 900), leader_params(2));
        assert!(
            matches!(rejected, Err(AppendError::Fault(LogFault::DiskFull { .. }))),
            "{rejected:?}"
        );
        // The release may fail on the full disk. Then the process is killed, and synced data is trusted.
        let _ = log.release_idle();
        assert!(!log.has_open_files(), "room {capacity}");
        drop(log);
        disk.set_capacity(None);
        let (mut log, _) = reopen(&disk, config.clone(), unclean_options(60));
        assert!(
            observable_state(&mut log) == written,
            "room {capacity}: no part of an index counts"
        );
        let next = log
            .append_as_leader(None, &nth_batch(60), leader_params(3))
            .unwrap();
        assert_eq!(next.outcome, AppendOutcome::Written, "room {capacity}");
        let synced = log.close().unwrap().unwrap().run().unwrap();
        log.finish_sync(synced);
        let (log, report) = reopen(&disk, config.clone(), clean_options());
        assert_eq!(
            (log.log_end(), report),
            (Offset(61), OpenReport::default()),
            "room {capacity}"
        );
    }
}
