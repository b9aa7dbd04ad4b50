//! Logs that get their directory with their first record.

use std::path::Path;
use std::time::Duration;

use host::{Disk, SimDisk};
use ids::{LeaderEpoch, Offset};
use local_log::{DirOwner, Log, LogConfig, LogDir, TopicPartition};

use crate::support::*;

fn open_dir(disk: &SimDisk) -> LogDir {
    let owner = DirOwner {
        cluster_id: "a cluster".into(),
        node_id: 1,
    };
    LogDir::open(&host_on(disk.clone()), Path::new("/logs"), &owner).unwrap()
}

fn orders() -> TopicPartition {
    TopicPartition::parse("orders-0").unwrap()
}

fn lazy_log(disk: &SimDisk) -> Log {
    Log::create_lazily(&host_on(disk.clone()), &dir(), LogConfig::default(), TOPIC, NOW)
}

#[test]
fn an_empty_log_is_served_and_closed_without_any_io() {
    let disk = SimDisk::new();
    disk.set_broken(true);
    let mut log = lazy_log(&disk);

    log.assign_epoch_start(LeaderEpoch(3));
    log.truncate_to(Offset::ZERO).unwrap();
    assert!(read_all(&log.view(), Offset::ZERO).is_empty());
    assert!(log.delete_old_segments(NOW).unwrap().is_empty());
    log.delete_expired_truncated(Duration::ZERO, NOW).unwrap();
    log.release_idle().unwrap();

    assert!(log.close().unwrap().is_none());
    assert!(!log.has_directory());
}

#[test]
fn the_first_record_creates_the_directory_even_after_a_failed_attempt() {
    let disk = SimDisk::new();
    let mut log = lazy_log(&disk);
    let view = log.view();
    disk.set_capacity(Some(0));
    log.append_as_leader(None, &values(2), leader_params(0))
        .unwrap_err();
    disk.set_capacity(None);

    append(&mut log, &values(2));
    sync(&mut log);

    assert_eq!(offset_ranges(&view), [(0, 1)]);
    disk.crash(1);
    let (log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));
    assert_eq!((log.topic_id(), log.log_end()), (Some(TOPIC), Offset(2)));
}

#[test]
fn the_list_of_empty_logs_survives_a_power_loss_and_follows_deletions() {
    let disk = SimDisk::new();
    let mut log_dir = open_dir(&disk);
    log_dir.add_empty_log(&orders(), TOPIC);
    log_dir.checkpoint_empty_logs().unwrap();
    disk.crash(1);

    let mut log_dir = open_dir(&disk);
    assert_eq!(log_dir.empty_logs(), &[(orders(), TOPIC)].into());
    let deleted = log_dir.delete_partition(&orders()).unwrap();
    log_dir.remove(&deleted).unwrap();
    log_dir.checkpoint_empty_logs().unwrap();
    drop(log_dir);

    assert!(open_dir(&disk).empty_logs().is_empty());
}

#[test]
fn a_stray_empty_log_gets_a_directory_with_its_topic_id() {
    let disk = SimDisk::new();
    let mut log_dir = open_dir(&disk);
    log_dir.add_empty_log(&orders(), TOPIC);

    log_dir.rename_to_stray(&orders()).unwrap();

    assert!(log_dir.empty_logs().is_empty() && !disk.exists(&dir()).unwrap());
    assert_eq!(log_dir.topic_id_of(&log_dir.strays().unwrap()[0]), Some(TOPIC));
}
