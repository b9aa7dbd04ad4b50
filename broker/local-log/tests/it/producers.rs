//! Producer state after all replicas of a partition stop at the same time.

use host::{Disk, OpenMode, SimDisk};
use ids::Offset;
use local_log::{AppendOutcome, AppendRefusal, Log, LogConfig, OpenOptions};

use crate::support::*;

/// The maximum number of in-flight requests of a client.
const IN_FLIGHT: i32 = 5;

fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 1_500,
        ..LogConfig::default()
    }
}

fn close(log: &mut Log) {
    let synced = log.close().unwrap().unwrap().run().unwrap();
    log.finish_sync(synced);
}

/// Retries the client's last unacknowledged requests, asserts that they are deduplicated, and then writes new batches.
fn assert_retries_deduplicated(disk: &SimDisk, options: OpenOptions, producers: i64, sent: i32, label: &str) {
    let (mut log, _) = reopen(disk, small_segments(), options);
    let end = log.log_end();
    for retried in sent - IN_FLIGHT..sent {
        for id in 0..producers {
            let appended = append(&mut log, &idempotent_batch(id, 3, retried * 2, 2));
            let first = (i64::from(retried) * producers + id) * 2;
            assert_eq!(
                (appended.outcome, appended.first_offset),
                (AppendOutcome::Duplicate, Offset(first)),
                "{label}: producer {id}, batch {retried}"
            );
        }
    }
    assert_eq!(log.log_end(), end, "{label}");
    let older = log.append_as_leader(
        None,
        &idempotent_batch(0, 3, (sent - IN_FLIGHT - 1) * 2, 2),
        leader_params(0),
    );
    assert!(
        matches!(refusal(older), AppendRefusal::OutOfOrderSequence { .. }),
        "{label}"
    );
    for id in 0..producers {
        let next = append(&mut log, &idempotent_batch(id, 3, sent * 2, 2));
        assert_eq!(next.outcome, AppendOutcome::Written, "{label}");
    }
}

/// Regression: the producer got a fatal out-of-order sequence error although nothing was lost.
#[test]
fn last_five_batches_per_producer_are_deduplicated_after_any_shutdown() {
    for sent in [9, 17] {
        for (label, options) in [
            ("an orderly stop", Some(clean_options())),
            ("killed", None),
            ("killed after a checkpoint", None),
        ] {
            let (disk, mut log) = new_log(small_segments());
            let mut point = 0;
            for batch in 0..sent {
                for id in 0..3 {
                    append(&mut log, &idempotent_batch(id, 3, batch * 2, 2));
                }
                if batch == sent - 2 && label != "killed" {
                    sync(&mut log);
                    point = log.recovery_point().0;
                }
            }
            if options.is_some() {
                close(&mut log);
                disk.crash(0);
            }
            drop(log);
            assert_retries_deduplicated(&disk, options.unwrap_or(unclean_options(point)), 3, sent, label);
        }
    }
}

/// Back-to-back restarts and truncation by a new leader both rely on the snapshot of the previous shutdown.
#[test]
fn producer_state_survives_repeated_restarts_and_truncation() {
    let (disk, mut log) = new_log(small_segments());
    for batch in 0..8 {
        append(&mut log, &idempotent_batch(0, 3, batch * 2, 2));
    }
    close(&mut log);
    for _ in 0..3 {
        let (mut log, _) = reopen(&disk, small_segments(), clean_options());
        append(&mut log, &values(1));
        close(&mut log);
        let end = log.log_end();
        assert_eq!(end, Offset(17));
        log.truncate_to(Offset(16)).unwrap();
        close(&mut log);
    }
    assert_retries_deduplicated(&disk, clean_options(), 1, 8, "the fourth start");
}

/// Keeps only the last entry of each producer, which is how Kafka and earlier Millrace releases write snapshots.
fn downgrade_snapshots(disk: &SimDisk) {
    const ENTRY_BYTES: usize = 46;
    for name in files(disk, ".snapshot") {
        let path = dir().join(name);
        let bytes = disk.read_file(&path, 1 << 20).unwrap();
        let (entries, _) = bytes[10..].as_chunks::<ENTRY_BYTES>();
        let is_last = |index: usize| {
            entries
                .get(index + 1)
                .is_none_or(|next| next[..8] != entries[index][..8])
        };
        let last: Vec<[u8; ENTRY_BYTES]> = (0..entries.len())
            .filter(|index| is_last(*index))
            .map(|index| entries[index])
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

/// All brokers were stopped together for an upgrade.
#[test]
fn batches_missing_from_an_older_snapshot_are_read_from_the_log() {
    for sent in 7..15 {
        let (disk, mut log) = new_log(small_segments());
        for batch in 0..sent {
            for id in 0..2 {
                append(&mut log, &idempotent_batch(id, 3, batch * 2, 2));
            }
        }
        close(&mut log);
        drop(log);
        downgrade_snapshots(&disk);
        assert_retries_deduplicated(&disk, clean_options(), 2, sent, "an older snapshot");
    }
}

#[test]
fn thousands_of_producers_survive_a_restart() {
    let config = LogConfig::default();
    let (disk, mut log) = new_log(config);
    for batch in 0..6 {
        for id in 0..2_000 {
            append(&mut log, &idempotent_batch(id, 3, batch * 2, 2));
        }
    }
    close(&mut log);
    assert_retries_deduplicated(&disk, clean_options(), 2_000, 6, "many");
}
