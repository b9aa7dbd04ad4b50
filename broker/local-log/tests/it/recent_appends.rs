//! Reads of batches that the leader has just appended.

use ids::Offset;
use local_log::{Cached, FileSlice, FirstBatch, Log, LogConfig};

use crate::support::*;

fn read(log: &Log, from: i64, max_bytes: u32) -> FileSlice {
    let slice = log
        .view()
        .read(Offset(from), log.log_end(), max_bytes, FirstBatch::Always);
    slice.unwrap().unwrap()
}

fn assert_copied(slice: &FileSlice) {
    assert_eq!(slice.cached, Cached::Copied(slice.read().unwrap().into()));
}

#[test]
fn only_a_read_of_exactly_the_newest_small_batch_gets_its_copy() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &values(2));
    append(&mut log, &values(2));

    assert_copied(&read(&log, 2, u32::MAX));
    assert_copied(&read(&log, 3, 1));
    assert_eq!(read(&log, 0, u32::MAX).cached, Cached::PageCache);
    assert_eq!(read(&log, 0, 1).cached, Cached::PageCache);

    append(&mut log, &sized_batch(1, 5_000));
    assert_eq!(read(&log, 4, u32::MAX).cached, Cached::PageCache);
}

#[test]
fn a_truncated_batch_is_not_served_in_place_of_the_one_that_a_follower_copies() {
    let (_, mut leader) = new_log(LogConfig::default());
    append(&mut leader, &sized_batch(1, 10));
    append(&mut leader, &batch_at(NOW.0));
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &sized_batch(1, 10));
    append(&mut log, &batch_at(NOW.0 + 1));
    let theirs = read_all(&leader.view(), Offset(1));
    assert_eq!(read(&log, 1, u32::MAX).size_bytes as usize, theirs.len());

    let _ = log.truncate_to(Offset(1)).unwrap();
    log.append_as_follower(&theirs, ids::LeaderEpoch(i32::MAX), NOW)
        .unwrap();

    assert_eq!(read(&log, 1, u32::MAX).cached, Cached::Unknown);
}

#[test]
fn appends_stop_being_recent_after_a_while_or_after_many_others() {
    let (_, mut log) = new_log(LogConfig::default());
    append(&mut log, &values(1));
    log.forget_recent_appends();
    assert_eq!(read(&log, 0, u32::MAX).cached, Cached::Unknown);

    for _ in 0..4 {
        append(&mut log, &sized_batch(1, 400_000));
    }

    assert_eq!(read(&log, 1, 1).cached, Cached::Unknown);
    assert_eq!(read(&log, 2, 1).cached, Cached::PageCache);
}
