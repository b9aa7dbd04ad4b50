//! The files that compaction writes, its memory and disk usage, and logs that it cannot clean (L-42, L-43).

use std::sync::atomic::{AtomicBool, Ordering};

use host::{Disk, OpenMode, WallMs};
use ids::{LeaderEpoch, Offset};
use local_log::{CleaningError, CleanupPolicy, LogConfig, LogFault, TombstonePolicy};
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use super::fixture::*;
use crate::support::{NOW, append, batches, build_parsed, dir, files, new_log, publish_all};

#[test]
fn small_segments_are_merged_and_keep_the_last_modified_time() {
    let (disk, mut log) = compacted_log();
    for (n, key) in (1..).zip(["a", "b", "a"]) {
        disk.set_wall(WallMs(n));
        append(&mut log, &plain_batch(&[(key, Some("1"))]));
        roll_and_sync(&mut log);
    }
    disk.set_wall(WallMs(99));

    clean(&mut log, NOW).unwrap();

    assert_eq!(
        files(&disk, ".log"),
        ["00000000000000000000.log", "00000000000000000003.log"]
    );
    assert_eq!(files(&disk, ".snapshot"), ["00000000000000000003.snapshot"]);
    let first = disk.open(&dir().join("00000000000000000000.log"), OpenMode::Read);
    assert_eq!(first.unwrap().modified().unwrap(), WallMs(3));
    assert_eq!(
        log.view()
            .offset_for_timestamp(0, Offset(3))
            .unwrap()
            .unwrap()
            .offset,
        Offset(1)
    );
}

#[test]
fn large_unchanged_segment_is_not_rewritten() {
    let (_, mut log) = compacted_log();
    append(&mut log, &plain_batch(&[("large", Some(&"v".repeat(1_500)))]));
    roll_and_sync(&mut log);
    append(&mut log, &plain_batch(&[("a", Some("1")), ("a", Some("2"))]));
    roll_and_sync(&mut log);

    let cleaned = clean(&mut log, NOW).unwrap();

    assert!(
        cleaned.written_bytes < 100 && cleaned.after_bytes > 3_000,
        "{cleaned:?}"
    );
}

#[test]
fn old_and_new_segments_are_not_merged_under_time_retention() {
    let (_, mut log) = new_log(LogConfig {
        cleanup: CleanupPolicy::CompactAndDelete,
        retention_ms: Some(10_000),
        segment_ms: 1_000,
        ..compacted_config()
    });
    for (key, time) in [(b"a", -9_000), (b"b", 0)] {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(NOW.0 + time, Some(key), Some(b"1"), &[]);
        append(&mut log, &build_parsed(builder));
    }
    roll_and_sync(&mut log);
    let cleaning = start_cleaning(&mut log, NOW).unwrap();
    assert_eq!(
        log.delete_old_segments(after(2_000)).unwrap(),
        [],
        "not while it is cleaned"
    );
    finish_cleaning(&mut log, cleaning).unwrap();

    log.delete_old_segments(after(2_000)).unwrap();

    assert_eq!(render(&log), "1:b=1");
}

/// BC-096.
#[test]
fn output_is_split_at_the_segment_size_and_offset_limits() {
    let (disk, mut log) = compacted_log();
    let value = "v".repeat(300);
    for key in ["a", "b", "c", "d", "a"] {
        append(&mut log, &plain_batch(&[(key, Some(&value))]));
    }
    roll_and_sync(&mut log);
    let far = BatchBuilder::new(Codec::None)
        .base_offset((1 << 31) + 10)
        .leader_epoch(0);
    (log.append_as_follower(
        &build_batch(far, &[("b", Some("far"))]).bytes,
        LeaderEpoch(0),
        NOW,
    ))
    .unwrap();
    publish_all(&mut log);
    roll_and_sync(&mut log);
    let before = latest_by_key(&read_committed(&log));
    log.update_config(LogConfig {
        segment_bytes: 1_000,
        ..compacted_config()
    });

    clean(&mut log, NOW).unwrap();

    assert_eq!(read_committed(&log).len(), 4);
    assert_eq!(latest_by_key(&read_committed(&log)), before);
    assert!(
        disk.list(&dir())
            .unwrap()
            .iter()
            .all(|file| file.size_bytes <= 1_000)
    );
    assert_eq!(clean(&mut log, NOW), None);
}

/// BC-097.
#[test]
fn compaction_terminates_across_offset_gaps_wider_than_the_offset_map() {
    let (_, mut log) = compacted_log();
    for base in [0, 1 << 33, 1 << 40] {
        let builder = BatchBuilder::new(Codec::None).base_offset(base).leader_epoch(0);
        (log.append_as_follower(
            &build_batch(builder, &[("a", Some("1"))]).bytes,
            LeaderEpoch(0),
            NOW,
        ))
        .unwrap();
    }
    publish_all(&mut log);
    roll_and_sync(&mut log);

    let rounds = std::iter::from_fn(|| clean(&mut log, NOW)).take(10).count();

    assert_eq!((rounds, render(&log)), (3, format!("{}:a=1", 1_i64 << 40)));
}

#[test]
fn full_offset_map_takes_several_passes_even_within_one_batch() {
    let (_, mut log) = new_log(LogConfig {
        segment_bytes: 100_000,
        ..compacted_config()
    });
    let keys: Vec<String> = (0..1_000).map(|n| (n % 300).to_string()).collect();
    append(
        &mut log,
        &plain_batch(
            &keys
                .iter()
                .map(|key| (key.as_str(), Some("v")))
                .collect::<Vec<_>>(),
        ),
    );
    roll_and_sync(&mut log);

    let mut rounds = 0;
    while let Some(cleaning) = log
        .start_cleaning(NOW, TombstonePolicy::Expire, limits(2_000))
        .unwrap()
    {
        assert!(finish_cleaning(&mut log, cleaning).unwrap().keys <= 100);
        rounds += 1;
    }

    assert!(
        read_committed(&log)
            .iter()
            .map(|record| record.offset)
            .eq(700..1_000)
    );
    assert_eq!(rounds, 12);
}

#[test]
fn corruption_stops_compaction_before_any_file_changes() {
    for is_dirty in [true, false] {
        let (disk, mut log) = compacted_log();
        append(&mut log, &plain_batch(&[("a", Some("1")), ("b", Some("2"))]));
        roll_and_sync(&mut log);
        if !is_dirty {
            clean(&mut log, NOW).unwrap();
        }
        append(&mut log, &plain_batch(&[("a", Some("3"))]));
        roll_and_sync(&mut log);
        let path = dir().join("00000000000000000000.log");
        disk.flip_bit(&path, 90, 0).unwrap();
        let damaged = disk.read_file(&path, 1_000).unwrap();

        let cleaning = start_cleaning(&mut log, NOW).unwrap();
        let stop = finish_cleaning(&mut log, cleaning).unwrap_err();

        assert!(
            matches!(stop, CleaningError::Fault(LogFault::Corrupt { .. })),
            "{stop}"
        );
        assert_eq!(disk.read_file(&path, 1_000).unwrap(), damaged);
        assert_eq!(files(&disk, ".cleaned"), [""; 0]);
    }
}

#[test]
fn cleaner_rejects_a_record_that_decompresses_past_its_memory_limit() {
    let (_, mut log) = new_log(LogConfig {
        segment_bytes: 100_000,
        ..compacted_config()
    });
    let mut builder = BatchBuilder::new(Codec::Zstd).level(-5);
    builder.append(NOW.0, Some(b"k"), Some(&vec![0; 65 << 20]), &[]);
    append(&mut log, &build_parsed(builder));
    roll_and_sync(&mut log);

    let cleaning = start_cleaning(&mut log, NOW).unwrap();

    assert!(matches!(
        finish_cleaning(&mut log, cleaning),
        Err(CleaningError::RecordTooLarge { .. })
    ));
}

#[test]
fn compaction_leaves_disk_space_for_producers() {
    let (disk, mut log) = compacted_log();
    let value = "v".repeat(500);
    append(&mut log, &plain_batch(&[("a", Some("1")), ("a", Some(&value))]));
    roll_and_sync(&mut log);
    disk.set_capacity(Some(disk.used_bytes() + 1_500));

    let cleaning = start_cleaning(&mut log, NOW).unwrap();
    assert!(matches!(
        finish_cleaning(&mut log, cleaning),
        Err(CleaningError::DiskFull)
    ));

    disk.set_capacity(Some(disk.used_bytes() + 2_500));
    clean(&mut log, NOW).unwrap();
}

#[test]
fn readers_get_whole_batches_and_every_key_while_segments_are_replaced() {
    let (_, mut log) = compacted_log();
    let write = |log: &mut local_log::Log, round: usize| {
        for key in ["a", "b", "c"] {
            append(log, &plain_batch(&[(key, Some(&"v".repeat(round % 50)))]));
        }
        roll_and_sync(log);
    };
    write(&mut log, 0);
    let (view, is_over) = (log.view(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                let records: Vec<ConsumedRecord> =
                    batches(&view, Offset(0)).iter().flat_map(records_of).collect();
                assert!(records.is_sorted_by(|a, b| a.offset < b.offset));
                assert_eq!(latest_by_key(&records).len(), 3);
            }
        });
        for round in 1..300 {
            write(&mut log, round);
            clean(&mut log, NOW).unwrap();
            log.release_idle().unwrap();
        }
        is_over.store(true, Ordering::Relaxed);
    });
}
