//! Sync jobs run on other threads, in any order or not at all. A power loss must never lose data that was already
//! durable or that a finished job covered.

use host::{Disk, SimDisk, SyncFault};
use ids::Offset;
use local_log::{Log, LogConfig};

use crate::support::*;

fn small_segments() -> LogConfig {
    indexed_segments(1_000)
}

/// A log whose broker was killed with unsynced records and restarted. Its next sync rewrites the small files.
fn recovered_log() -> (SimDisk, Log) {
    let (disk, mut log) = new_log(small_segments());
    for n in 0..20 {
        append(&mut log, &idempotent_batch(9, 0, 2 * n, 2));
    }
    drop(log);
    let (log, _) = reopen(&disk, small_segments(), unclean_options(0));
    (disk, log)
}

fn all_files(disk: &SimDisk) -> Vec<(String, Vec<u8>)> {
    let read = |name: &str| disk.read_file(&dir().join(name), 1 << 20).unwrap();
    let names = files(disk, "").into_iter();
    names.map(|name| (name.clone(), read(&name))).collect()
}

#[test]
fn close_syncs_the_files_of_a_job_that_is_still_queued() {
    for seed in 0..24 {
        let (disk, mut log) = recovered_log();
        let _queued = log.sync_job().unwrap().unwrap();
        append(&mut log, &values(1));

        let _synced = log.close().unwrap().unwrap().run().unwrap();
        let before = all_files(&disk);
        disk.crash(seed);

        assert_eq!(all_files(&disk), before, "seed {seed}");
    }
}

#[test]
fn close_returns_a_job_while_a_queued_job_has_unsynced_files() {
    let (_disk, mut log) = new_log(small_segments());
    append(&mut log, &idempotent_batch(9, 0, 0, 2));
    sync(&mut log);
    // This job syncs the producer snapshot. It does not move the recovery point.
    let queued = log.close().unwrap().unwrap();

    assert!(log.close().unwrap().is_some());
    log.finish_sync(queued.run().unwrap());
    assert!(log.close().unwrap().is_none());
}

#[test]
fn the_topic_id_survives_a_power_loss_before_the_first_sync_after_recovery() {
    for seed in 0..24 {
        let (disk, mut log) = recovered_log();
        let _queued = log.sync_job().unwrap().unwrap();
        // Another file's sync commits the directory's renames, but not the contents of the renamed files.
        disk.sync_dir(&dir()).unwrap();
        disk.crash(seed);

        let (log, _) = reopen(&disk, small_segments(), unclean_options(0));
        assert_eq!(
            (log.topic_id(), log.log_end()),
            (Some(TOPIC), Offset(40)),
            "seed {seed}"
        );
    }
}

#[test]
fn the_topic_id_is_rewritten_when_its_first_sync_failed() {
    let (disk, mut log) = new_log(small_segments());
    disk.fail_next_sync_for("partition.metadata", SyncFault::Fails);
    assert!(log.append_as_leader(None, &values(1), leader_params(0)).is_err());

    append(&mut log, &values(1));
    disk.crash(1);

    assert_eq!(
        reopen(&disk, small_segments(), unclean_options(0)).0.topic_id(),
        Some(TOPIC)
    );
}
