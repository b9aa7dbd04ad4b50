//! Log directories: identity, checkpoints and deletion.

use std::path::Path;

use host::{Disk, DiskOp, OpenMode, OsDisk, SimDisk};
use ids::Offset;
use local_log::{
    CleanShutdown, DirOwner, Log, LogConfig, LogDir, LogDirError, LogHost, OpenOptions, TopicPartition,
};

use crate::support::*;

fn owner(cluster: &str, node_id: i32) -> DirOwner {
    DirOwner {
        cluster_id: cluster.into(),
        node_id,
    }
}

fn orders() -> TopicPartition {
    TopicPartition {
        topic: "orders".into(),
        partition: 0,
    }
}

fn open(host: &LogHost) -> LogDir {
    LogDir::open(host, Path::new("/logs"), &owner("abc", 1)).unwrap()
}

#[test]
fn a_new_directory_gets_an_identity_and_keeps_it() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("logs");
    let host = host_on(OsDisk);
    assert_eq!(LogDir::read_meta_properties(&host, &path).unwrap(), None);
    let first = LogDir::open(&host, &path, &owner("abc", 1)).unwrap();
    let id = first.id();
    assert!(matches!(
        LogDir::open(&host, &path, &owner("abc", 1)),
        Err(LogDirError::InUse { .. })
    ));
    drop(first);

    let text = std::str::from_utf8(&OsDisk.read_file(&path.join("meta.properties"), 1_000).unwrap())
        .unwrap()
        .to_owned();
    assert_eq!(
        text,
        format!("cluster.id=abc\ndirectory.id={id}\nnode.id=1\nversion=1\n")
    );
    assert_eq!(LogDir::open(&host, &path, &owner("abc", 1)).unwrap().id(), id);
    assert_eq!(
        LogDir::read_meta_properties(&host, &path)
            .unwrap()
            .unwrap()
            .directory_id,
        Some(id)
    );
}

#[test]
fn directory_of_another_cluster_or_node_is_rejected_unchanged() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    drop(open(&host));
    let before = disk.read_file(Path::new("/logs/meta.properties"), 1_000).unwrap();

    let other = LogDir::open(&host, Path::new("/logs"), &owner("xyz", 1)).unwrap_err();
    assert!(
        matches!(&other, LogDirError::ClusterIdMismatch { stored, expected: expected_id, .. } if stored == "abc" && expected_id == "xyz")
    );
    let other = LogDir::open(&host, Path::new("/logs"), &owner("abc", 2)).unwrap_err();
    assert_eq!(other.to_string(), "/logs belongs to node 1, not to 2");
    assert_eq!(
        disk.read_file(Path::new("/logs/meta.properties"), 1_000).unwrap(),
        before
    );
    disk.open(Path::new("/logs/meta.properties"), OpenMode::Write)
        .unwrap()
        .set_len(3)
        .unwrap();
    let damaged = LogDir::open(&host, Path::new("/logs"), &owner("abc", 1)).unwrap_err();
    assert!(matches!(damaged, LogDirError::InvalidMetaProperties { .. }));
}

#[test]
fn checkpoints_use_kafkas_names_and_format_and_round_trip() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let mut dir = open(&host);
    dir.write_recovery_points(&[(orders(), Offset(7))]).unwrap();
    dir.write_log_starts(&[(orders(), Offset(2))]).unwrap();
    dir.write_high_watermarks(&[(orders(), Offset(6))]).unwrap();
    drop(dir);

    for (name, text) in [
        ("recovery-point-offset-checkpoint", "0\n1\norders 0 7\n"),
        ("log-start-offset-checkpoint", "0\n1\norders 0 2\n"),
        ("replication-offset-checkpoint", "0\n1\norders 0 6\n"),
    ] {
        let bytes = disk.read_file(&Path::new("/logs").join(name), 1_000).unwrap();
        assert_eq!(String::from_utf8(bytes).unwrap(), text);
    }
    disk.crash(3);
    let expected = OpenOptions {
        recover_from: Some(Offset(7)),
        log_start: Offset(2),
        high_watermark: Offset(6),
        ..OpenOptions::default()
    };
    assert_eq!(open(&host).take_open_options(&orders()), expected);
    let unknown = TopicPartition {
        topic: "other".into(),
        partition: 0,
    };
    assert_eq!(
        open(&host).take_open_options(&unknown).recover_from,
        Some(Offset(0))
    );
}

#[test]
fn clean_shutdown_marker_is_consumed_by_the_next_start() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let mut dir = open(&host);
    assert_eq!(dir.clean_shutdown(), None);
    let mark = CleanShutdown {
        broker_epoch: Some(42),
        unserved: Vec::new(),
    };
    disk.create_dir_all(&dir.partition_path(&orders())).unwrap();
    dir.write_clean_shutdown(&mark).unwrap();
    drop(dir);
    let bytes = disk
        .read_file(Path::new("/logs/.kafka_cleanshutdown"), 100)
        .unwrap();
    assert_eq!(
        String::from_utf8(bytes).unwrap(),
        "{\"version\":0,\"brokerEpoch\":42}"
    );

    let mark = Some(&mark);
    assert_eq!(open(&host).clean_shutdown(), mark, "a start that went no further");
    let mut dir = open(&host);
    assert_eq!(dir.clean_shutdown(), mark);
    dir.clear_clean_shutdown().unwrap();
    assert_eq!(dir.take_open_options(&orders()).recover_from, None);
    disk.crash(9);
    let mut dir = open(&host);
    assert_eq!(dir.clean_shutdown(), None);
    assert_eq!(dir.take_open_options(&orders()).recover_from, Some(Offset(0)));
}

/// A process was killed after it had removed the marker. The next one wrote records, and a power loss brought the marker back.
#[test]
fn clean_shutdown_marker_that_a_killed_process_removed_does_not_return() {
    for seed in 0..16 {
        let disk = SimDisk::new();
        let host = host_on(disk.clone());
        let marker = CleanShutdown {
            broker_epoch: Some(42),
            unserved: Vec::new(),
        };
        open(&host).write_clean_shutdown(&marker).unwrap();
        let mut killed = open(&host);
        disk.fail_after_only(DiskOp::Sync, 0);
        killed.clear_clean_shutdown().unwrap_err();
        disk.resume();
        drop(killed);

        open(&host).clear_clean_shutdown().unwrap();
        disk.crash(seed);

        assert_eq!(open(&host).clean_shutdown(), None, "seed {seed}");
    }
}

/// Regression: a log whose deletion had failed was opened again as cleanly closed, so its records were never synced.
#[test]
fn clean_shutdown_marker_does_not_cover_a_log_that_was_opened_or_created_since() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let [opened, recreated, created] = [0, 1, 2].map(|partition| TopicPartition {
        partition,
        ..orders()
    });
    let mut dir = open(&host);
    for partition in [&opened, &recreated] {
        disk.create_dir_all(&dir.partition_path(partition)).unwrap();
    }
    let marker = CleanShutdown {
        broker_epoch: Some(42),
        unserved: Vec::new(),
    };
    dir.write_clean_shutdown(&marker).unwrap();
    drop(dir);

    let mut dir = open(&host);
    assert_eq!(dir.take_open_options(&opened).recover_from, None);
    dir.remove_from_checkpoints(&recreated).unwrap();
    for partition in [&opened, &recreated, &created] {
        assert_eq!(dir.take_open_options(partition).recover_from, Some(Offset(0)));
    }
}

#[test]
fn a_partition_lives_across_restarts_until_it_is_deleted() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let mut dir = open(&host);
    let path = dir.partition_path(&orders());
    let mut log = Log::create(&host, &path, LogConfig::default(), TOPIC, NOW).unwrap();
    append(&mut log, &values(3));
    drop(log);
    let found = dir.partitions().unwrap();
    assert_eq!(
        (found.len(), &found[0].partition, &found[0].path),
        (1, &orders(), &path)
    );
    let (log, _) = Log::open(
        &host,
        &path,
        LogConfig::default(),
        dir.take_open_options(&orders()),
        NOW,
    )
    .unwrap();
    assert_eq!((log.topic_id(), log.log_end()), (Some(TOPIC), Offset(3)));

    let renamed = dir.delete_partition(&orders()).unwrap();
    assert!(
        renamed.to_str().unwrap().starts_with("/logs/orders-0.")
            && renamed.to_str().unwrap().ends_with("-delete")
    );
    assert_eq!(dir.partitions().unwrap(), []);
    assert_eq!(dir.pending_deletions().unwrap(), std::slice::from_ref(&renamed));
    dir.remove(&renamed).unwrap();
    dir.remove(&renamed).unwrap();
    assert_eq!(dir.pending_deletions().unwrap(), Vec::<std::path::PathBuf>::new());
}

/// Kafka writes a directory ID only since 3.7. Regression: older directories were unusable.
#[test]
fn a_directory_without_an_id_gets_one_and_keeps_it() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    disk.create_dir_all(Path::new("/logs")).unwrap();
    let path = Path::new("/logs/meta.properties");
    let before = b"#\n#Tue Mar 05 10:11:12 UTC 2024\nversion=1\ncluster.id=abc\nnode.id=1\n";
    disk.open(path, OpenMode::CreateNew)
        .unwrap()
        .write_at(before, 0)
        .unwrap();
    assert!(LogDir::open(&host, Path::new("/logs"), &owner("abc", 2)).is_err());
    assert_eq!(disk.read_file(path, 1_000).unwrap(), before);

    let id = open(&host).id();
    disk.crash(3);
    assert_eq!(open(&host).id(), id);
    let stored = LogDir::read_meta_properties(&host, Path::new("/logs"))
        .unwrap()
        .unwrap();
    assert_eq!(
        (stored.cluster_id.as_str(), stored.node_id, stored.directory_id),
        ("abc", 1, Some(id))
    );
}

/// Covers the directory names found in a log directory migrated from Kafka.
#[test]
fn directory_names_are_classified_as_in_kafka() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let id = "0123456789abcdef0123456789ABCDEF";
    for name in [
        "orders-0",
        "__cluster_metadata-0",
        "remote-log-index-cache",
        &format!("orders-1.{id}-future"),
        &format!("orders-2.{id}-delete"),
        &format!("orders-3.{id}-stray"),
        &format!("{}.{id}-delete", "t".repeat(200)),
        "before-i-delete",
        "orders.old-delete",
    ] {
        disk.create_dir_all(&Path::new("/logs").join(name)).unwrap();
    }
    let dir = open(&host);
    let names = |found: Vec<local_log::PartitionDir>| -> Vec<String> {
        found.iter().map(|one| one.partition.to_string()).collect()
    };
    assert_eq!(names(dir.partitions().unwrap()), ["orders-0"]);
    assert_eq!(names(dir.future_logs().unwrap()), ["orders-1"]);
    let deleted = dir.pending_deletions().unwrap();
    assert_eq!(deleted.len(), 2, "{deleted:?}");
}

#[test]
fn a_stray_partition_is_kept_and_not_listed() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let mut dir = open(&host);
    let name = "t".repeat(249);
    let long = TopicPartition {
        topic: name,
        partition: 11,
    };
    for partition in [orders(), long] {
        Log::create(
            &host,
            &dir.partition_path(&partition),
            LogConfig::default(),
            TOPIC,
            NOW,
        )
        .unwrap();
        let stray = dir.rename_to_stray(&partition).unwrap();
        assert!(stray.file_name().unwrap().len() <= 255);
        assert!(disk.exists(&stray.join("partition.metadata")).unwrap());
    }
    assert_eq!(dir.partitions().unwrap(), []);
    assert_eq!(dir.pending_deletions().unwrap(), Vec::<std::path::PathBuf>::new());
}

/// Regression: a recovery point that could not be lowered on a full disk counted as lowered and was never written.
#[test]
fn checkpoint_update_that_failed_on_a_full_disk_is_written_on_retry() {
    let disk = SimDisk::new();
    let host = host_on(disk.clone());
    let mut dir = open(&host);
    dir.write_recovery_points(&[(orders(), Offset(9))]).unwrap();
    let stored = |dir: &mut LogDir| dir.take_open_options(&orders()).recover_from;

    disk.set_capacity(Some(0));
    assert!(dir.lower_recovery_point(&orders(), Offset(4)).is_err());
    assert!(dir.remove_from_checkpoints(&orders()).is_err());
    dir.update_recovery_point(&orders(), Offset(4));
    assert!(dir.checkpoint_recovery_points().is_err());
    disk.set_capacity(None);
    dir.lower_recovery_point(&orders(), Offset(4)).unwrap();
    drop(dir);
    let mut dir = open(&host);
    assert_eq!(stored(&mut dir), Some(Offset(4)));

    disk.set_capacity(Some(0));
    assert!(dir.remove_from_checkpoints(&orders()).is_err());
    disk.set_capacity(None);
    dir.remove_from_checkpoints(&orders()).unwrap();
    drop(dir);
    assert_eq!(stored(&mut open(&host)), Some(Offset(0)));
}
