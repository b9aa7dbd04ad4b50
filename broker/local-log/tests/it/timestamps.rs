//! Offset lookup by timestamp (L-47, L-48).

use host::WallMs;
use ids::Offset;
use local_log::{Log, LogConfig};
use wire::batch::{Batch, BatchBuilder};
use wire::codec::Codec;

use crate::support::*;

fn batch_with_timestamps(codec: Codec, times: &[i64]) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    for time in times {
        builder.append(*time, None, Some(b"v"), &[]);
    }
    build_parsed(builder)
}

fn offset_for_time(log: &Log, time: i64) -> Option<(i64, i64)> {
    let found = log.view().offset_for_timestamp(time, log.log_end()).unwrap();
    found.map(|record| (record.offset.0, record.timestamp))
}

fn max_timestamp(log: &Log) -> Option<(i64, i64)> {
    log.view()
        .max_timestamp(log.log_end())
        .unwrap()
        .map(|record| (record.offset.0, record.timestamp))
}

/// BC-070.
#[test]
fn the_first_record_at_or_after_a_time_is_found_within_its_batch() {
    let (_disk, mut log) = new_log(LogConfig::default());
    assert_eq!((offset_for_time(&log, 0), max_timestamp(&log)), (None, None));
    append(
        &mut log,
        &batch_with_timestamps(Codec::Zstd, &[100, 110, 120, 130, 140, 150, 160, 170, 180, 190]),
    );
    append(&mut log, &batch_with_timestamps(Codec::None, &[150, 120]));

    assert_eq!(offset_for_time(&log, 0), Some((0, 100)));
    assert_eq!(offset_for_time(&log, 145), Some((5, 150)));
    assert_eq!(offset_for_time(&log, 150), Some((5, 150)));
    assert_eq!(offset_for_time(&log, 151), Some((6, 160)));
    assert_eq!(offset_for_time(&log, 191), None);
    assert_eq!(max_timestamp(&log), Some((9, 190)));
}

#[test]
fn lookup_is_bounded_by_the_log_start_and_the_upper_bound() {
    let (_disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &batch_with_timestamps(Codec::None, &[100, 200]));
    append(&mut log, &batch_with_timestamps(Codec::None, &[300, 400]));
    log.increment_log_start(Offset(1)).unwrap();

    assert_eq!(offset_for_time(&log, 50), Some((1, 200)));
    let bounded = |time| {
        log.view()
            .offset_for_timestamp(time, Offset(3))
            .unwrap()
            .map(|r| r.offset.0)
    };
    assert_eq!(bounded(300), Some(2));
    assert_eq!(bounded(350), None);
    assert_eq!(log.view().max_timestamp(Offset(3)).unwrap(), None);
}

#[test]
fn times_are_found_across_segments_and_after_a_restart() {
    let config = indexed_segments(400);
    let (disk, mut log) = new_log(config.clone());
    // Every third record is late.
    let time = |n: i64| {
        if n % 3 == 2 {
            1_000 + n * 10 - 55
        } else {
            1_000 + n * 10
        }
    };
    for n in 0..60 {
        append(&mut log, &batch_with_timestamps(Codec::None, &[time(n)]));
    }
    let expected = |requested: i64| (0..60).map(|n| (n, time(n))).find(|(_, time)| requested <= *time);
    let check = |log: &Log| {
        for requested in 900..1_700 {
            assert_eq!(
                offset_for_time(log, requested),
                expected(requested),
                "{requested}"
            );
        }
        assert_eq!(max_timestamp(log), Some((58, 1_580)));
    };
    check(&log);
    log.release_idle().unwrap();
    check(&log);
    drop(log);
    check(&reopen(&disk, config.clone(), unclean_options(0)).0);
    let (mut log, _) = reopen(&disk, config.clone(), unclean_options(0));
    let synced = log.close().unwrap().unwrap().run().unwrap();
    log.finish_sync(synced);
    check(&reopen(&disk, config, clean_options()).0);
}

#[test]
fn max_timestamp_is_the_first_record_when_none_has_a_timestamp() {
    let (_disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &batch_with_timestamps(Codec::None, &[-1, -1]));
    append(&mut log, &batch_with_timestamps(Codec::None, &[-1]));
    assert_eq!(max_timestamp(&log), Some((0, -1)));
    assert_eq!(offset_for_time(&log, 0), None);
}

#[test]
fn truncation_removes_timestamps_of_truncated_records() {
    let (_disk, mut log) = new_log(LogConfig {
        index_interval_bytes: 100,
        ..LogConfig::default()
    });
    for n in 0..50 {
        append(&mut log, &batch_with_timestamps(Codec::None, &[1_000 + n]));
    }
    log.truncate_to(Offset(23)).unwrap();
    assert_eq!(max_timestamp(&log), Some((22, 1_022)));
    assert_eq!(offset_for_time(&log, 1_023), None);
    append(&mut log, &batch_with_timestamps(Codec::None, &[500]));
    assert_eq!(max_timestamp(&log), Some((22, 1_022)));
}

#[test]
fn a_future_timestamp_is_named_once_it_keeps_expired_segments() {
    const DAY: i64 = 24 * 60 * 60 * 1000;
    let (_disk, mut log) = new_log(LogConfig {
        segment_bytes: 100,
        retention_ms: Some(1000),
        ..LogConfig::default()
    });
    for timestamp in [DAY, 5000, 5000] {
        append(&mut log, &batch_at(timestamp));
    }
    let blocker = |now| log.retention_blocker(WallMs(now)).unwrap();

    assert_eq!(blocker(5500), None);
    assert_eq!(blocker(7000), Some((Offset(1), WallMs(DAY))));
    assert_eq!(blocker(DAY), None);
}
