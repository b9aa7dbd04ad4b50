//! What a log knows of those who write to it, after all of its replicas ended at once.

mod support;

use host::{Disk, OpenMode, SimDisk};
use ids::Offset;
use partition_log::{AppendOutcome, AppendRefusal, Log, LogConfig, Opening};
use support::*;

/// What a client may have on the way at once.
const IN_FLIGHT: i32 = 5;

fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 1_500,
        ..LogConfig::default()
    }
}

fn close(log: &mut Log) {
    let synced = log.close().unwrap().unwrap().run().unwrap();
    log.synced(synced);
}

/// The client never heard of its last requests: all of them come again, are known, and it goes on.
fn goes_on(disk: &SimDisk, opening: Opening, producers: i64, sent: i32, what: &str) {
    let (mut log, _) = reopen(disk, small_segments(), opening);
    let end = log.log_end();
    for again in sent - IN_FLIGHT..sent {
        for id in 0..producers {
            let appended = append(&mut log, &sequenced(id, 3, again * 2, 2));
            let first = (i64::from(again) * producers + id) * 2;
            assert_eq!(
                (appended.outcome, appended.first),
                (AppendOutcome::Duplicate, Offset(first)),
                "{what}: producer {id}, batch {again}"
            );
        }
    }
    assert_eq!(log.log_end(), end, "{what}");
    let older = log.append_as_leader(
        None,
        &sequenced(0, 3, (sent - IN_FLIGHT - 1) * 2, 2),
        by_leader(0),
    );
    assert!(
        matches!(refusal(older), AppendRefusal::OutOfOrderSequence { .. }),
        "{what}"
    );
    for id in 0..producers {
        let next = append(&mut log, &sequenced(id, 3, sent * 2, 2));
        assert_eq!(next.outcome, AppendOutcome::Written, "{what}");
    }
}

/// It was told that its sequence is out of order, and gave up for good, though nothing was lost.
#[test]
fn the_last_five_batches_of_each_producer_are_known_after_any_end() {
    for sent in [9, 17] {
        for (what, opening) in [
            ("an orderly stop", Some(clean())),
            ("killed", None),
            ("killed after a checkpoint", None),
        ] {
            let (disk, mut log) = fresh(small_segments());
            let mut point = 0;
            for batch in 0..sent {
                for id in 0..3 {
                    append(&mut log, &sequenced(id, 3, batch * 2, 2));
                }
                if batch == sent - 2 && what != "killed" {
                    sync(&mut log);
                    point = log.recovery_point().0;
                }
            }
            if opening.is_some() {
                close(&mut log);
                disk.crash(0);
            }
            drop(log);
            goes_on(&disk, opening.unwrap_or(recovering(point)), 3, sent, what);
        }
    }
}

/// A stop that follows on another at once, and a cut by a new leader, read what the stop before wrote.
#[test]
fn what_is_known_of_a_producer_is_handed_from_stop_to_stop() {
    let (disk, mut log) = fresh(small_segments());
    for batch in 0..8 {
        append(&mut log, &sequenced(0, 3, batch * 2, 2));
    }
    close(&mut log);
    for _ in 0..3 {
        let (mut log, _) = reopen(&disk, small_segments(), clean());
        append(&mut log, &values(1));
        close(&mut log);
        let end = log.log_end();
        assert_eq!(end, Offset(17));
        log.truncate_to(Offset(16)).unwrap();
        close(&mut log);
    }
    goes_on(&disk, clean(), 1, 8, "the fourth start");
}

/// Keeps the last entry of each producer, as Kafka and earlier versions of this program write a snapshot.
fn as_written_before(disk: &SimDisk) {
    const ENTRY_BYTES: usize = 46;
    for name in files(disk, ".snapshot") {
        let path = dir().join(name);
        let bytes = disk.read_file(&path, 1 << 20).unwrap();
        let entries: Vec<&[u8]> = bytes[10..].chunks_exact(ENTRY_BYTES).collect();
        let is_last = |place: usize| {
            entries
                .get(place + 1)
                .is_none_or(|next| next[..8] != entries[place][..8])
        };
        let last: Vec<&[u8]> = (0..entries.len())
            .filter(|place| is_last(*place))
            .map(|place| entries[place])
            .collect();
        let body = [&(last.len() as i32).to_be_bytes()[..], &last.concat()].concat();
        let bytes = [
            &1_i16.to_be_bytes()[..],
            &crc32c::crc32c(&body).to_be_bytes(),
            &body,
        ]
        .concat();
        let file = disk.open(&path, OpenMode::Write).unwrap();
        file.set_len(0).unwrap();
        file.write_at(&bytes, 0).unwrap();
    }
}

/// All brokers were stopped at once to be replaced by a newer version.
#[test]
fn batches_that_an_older_snapshot_left_out_are_read_again() {
    for sent in 7..15 {
        let (disk, mut log) = fresh(small_segments());
        for batch in 0..sent {
            for id in 0..2 {
                append(&mut log, &sequenced(id, 3, batch * 2, 2));
            }
        }
        close(&mut log);
        drop(log);
        as_written_before(&disk);
        goes_on(&disk, clean(), 2, sent, "an older snapshot");
    }
}

#[test]
fn thousands_of_producers_are_known_after_a_stop() {
    let config = LogConfig::default();
    let (disk, mut log) = fresh(config);
    for batch in 0..6 {
        for id in 0..2_000 {
            append(&mut log, &sequenced(id, 3, batch * 2, 2));
        }
    }
    close(&mut log);
    goes_on(&disk, clean(), 2_000, 6, "many");
}
