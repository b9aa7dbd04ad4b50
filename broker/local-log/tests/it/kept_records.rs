//! The files that keep records which a follower or the recovery removes from the log.

use std::time::Duration;

use host::{Disk, OpenMode, SimDisk, WallMs};
use ids::Offset;
use local_log::{Log, LogConfig, LogFault, TruncatedFile};

use crate::support::*;

fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 1_000,
        retention_ms: None,
        ..LogConfig::default()
    }
}

/// Returns a log with 60 batches of one record in several segments, and the size of a batch.
fn filled_log() -> (SimDisk, Log, u64) {
    let (disk, mut log) = new_log(small_segments());
    for _ in 0..60 {
        append(&mut log, &values(1));
    }
    sync(&mut log);
    (disk, log, values(1).bytes.len() as u64)
}

fn kept_bytes(disk: &SimDisk) -> Vec<u8> {
    let mut files = TruncatedFile::list(disk, &dir()).unwrap();
    files.sort_by_key(|file| file.first_offset);
    let contents = files
        .iter()
        .map(|file| disk.read_file(&file.path, u64::MAX).unwrap());
    contents.collect::<Vec<_>>().concat()
}

fn first_offsets(disk: &SimDisk) -> Vec<i64> {
    let files = TruncatedFile::list(disk, &dir()).unwrap();
    files.iter().map(|file| file.first_offset.0).collect()
}

/// Changes the last byte of the first segment's second batch.
fn damage_second_batch(disk: &SimDisk, batch_bytes: u64) {
    let segment = disk
        .open(&dir().join(format!("{:020}.log", 0)), OpenMode::Write)
        .unwrap();
    segment.write_at(&[0xff], 2 * batch_bytes - 1).unwrap();
}

#[test]
fn a_kept_tail_has_the_truncated_batches_and_survives_a_power_loss() {
    let (disk, mut log, _) = filled_log();
    let tail = read_all(&log.view(), Offset(7));

    log.keep_tail(Offset(7), u64::MAX, WallMs(5)).unwrap();
    log.truncate_to(Offset(7)).unwrap();
    disk.crash(1);

    assert_eq!(kept_bytes(&disk), tail);
}

#[test]
fn a_tail_beyond_the_limit_keeps_its_first_whole_batches() {
    let (_disk, mut log, batch_bytes) = filled_log();

    let kept = log
        .keep_tail(Offset(10), 20 * batch_bytes + 5, WallMs(5))
        .unwrap()
        .unwrap();

    assert_eq!(kept.file.size_bytes, 20 * batch_bytes);
    assert_eq!(kept.omitted_bytes, 30 * batch_bytes);
}

#[test]
fn older_copies_give_way_to_a_new_one_and_expire() {
    let (disk, mut log, batch_bytes) = filled_log();
    for (from, now) in [(50, 1_000), (49, 2_000), (48, 3_000)] {
        log.keep_tail(Offset(from), 25 * batch_bytes, WallMs(now))
            .unwrap();
    }
    assert_eq!(first_offsets(&disk), [49, 48]);

    log.delete_expired_truncated(Duration::from_secs(5), WallMs(7_500))
        .unwrap();

    assert_eq!(first_offsets(&disk), [48]);
}

/// The recovery once deleted every batch after the damaged one, although they were intact.
#[test]
fn the_recovery_keeps_the_batches_after_damage() {
    let (disk, log, batch_bytes) = filled_log();
    let later = read_all(&log.view(), Offset(2));
    drop(log);
    damage_second_batch(&disk, batch_bytes);

    let (log, _) = reopen(&disk, small_segments(), unclean_options(0));

    assert_eq!(log.log_end(), Offset(1));
    assert_eq!(kept_bytes(&disk)[batch_bytes as usize..], later);
}

/// A lost index once made the recovery check a durable segment, and truncate the whole log at damage in it.
#[test]
fn damage_in_a_durable_segment_truncates_nothing() {
    let (disk, log, batch_bytes) = filled_log();
    drop(log);
    damage_second_batch(&disk, batch_bytes);
    disk.remove_file(&dir().join(format!("{:020}.index", 0))).unwrap();
    let segments = files(&disk, ".log");

    let opened = Log::open(
        &host_on(disk.clone()),
        &dir(),
        small_segments(),
        clean_options(),
        WallMs(0),
    );

    assert!(matches!(opened, Err(LogFault::Corrupt { .. })));
    assert_eq!(files(&disk, ".log"), segments);
}
