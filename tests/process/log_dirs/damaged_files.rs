//! A broker starts with a file missing or damaged, and the other replicas keep their records.
#![cfg(feature = "ci")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::cli::Cli;
use harness::cluster::{Cluster, broker};
use harness::raw::{Batch, NewTopic};
use harness::{TIMEOUT, queries, wait};

/// Each is larger than half a segment, so each gets its own.
const RECORDS: i64 = 4;

fn produce(cluster: &Cluster) -> i64 {
    let batch = Batch::new(&[&vec![b'a'; 600_000]]);
    let append = || queries::append(&cluster.bootstrap(), ("orders", 0), &batch);
    wait::until("a write", TIMEOUT, append).unwrap()
}

/// Broker 1 stops last, so it is the only replica that may lead without a comparison of the logs.
fn stopped_with_records(replicas: &[i32]) -> Cluster {
    let mut cluster = with_topic(replicas);
    for offset in 0..RECORDS {
        assert_eq!(produce(&cluster), offset);
    }
    for id in replicas.iter().rev() {
        assert!(cluster.terminate(broker(id.unsigned_abs())).unwrap().success());
    }
    cluster
}

fn with_topic(replicas: &[i32]) -> Cluster {
    let cluster = Cluster::builder()
        .brokers(u32::try_from(replicas.len()).unwrap())
        .set("restart.lease.wait.ms", 0)
        .start()
        .unwrap();
    let topic = NewTopic::new("orders", 1, 1).assigned(&[(0, replicas)]);
    queries::create_topic(&cluster.bootstrap(), topic.with("segment.bytes", "1048576")).unwrap();
    cluster
}

fn log_dir(cluster: &Cluster, id: u32) -> PathBuf {
    cluster.data_dir(broker(id)).unwrap().join("orders-0")
}

fn segment(log_dir: &Path, base_offset: i64) -> PathBuf {
    log_dir.join(format!("{base_offset:020}.log"))
}

fn read_segments(log_dir: &Path) -> anyhow::Result<Vec<Vec<u8>>> {
    let files = (0..RECORDS).map(|base_offset| Ok(fs::read(segment(log_dir, base_offset))?));
    files.collect()
}

fn assert_both_replicas_get_all_records_after(damage: impl FnOnce(&Path)) {
    let mut cluster = stopped_with_records(&[1, 2]);
    let written = read_segments(&log_dir(&cluster, 2)).unwrap();
    damage(&log_dir(&cluster, 1));

    cluster.start_all().unwrap();

    assert_eq!(produce(&cluster), RECORDS);
    for id in [1, 2] {
        wait::until("a complete log", TIMEOUT, || {
            anyhow::ensure!(read_segments(&log_dir(&cluster, id))? == written, "broker {id}");
            Ok(())
        })
        .unwrap();
    }
    let cli = Cli::for_cluster(&cluster).unwrap();
    assert_eq!(cli.json("loss list").unwrap(), serde_json::json!([]));
}

fn assert_only_lost_offset(cluster: &Cluster, offset: i64) {
    let cli = Cli::for_cluster(cluster).unwrap();
    cli.wait_for_output("loss list", "orders-0 has lost").unwrap();
    let loss = &cli.json("loss list").unwrap()[0];
    assert_eq!(
        (&loss["first_offset"], &loss["last_offset"]),
        (&offset.into(), &offset.into())
    );
}

#[test]
fn a_missing_first_segment_is_copied_again() {
    assert_both_replicas_get_all_records_after(|dir| fs::remove_file(segment(dir, 0)).unwrap());
}

#[test]
fn a_missing_segment_in_the_middle_is_copied_again() {
    assert_both_replicas_get_all_records_after(|dir| fs::remove_file(segment(dir, 2)).unwrap());
}

#[test]
fn a_log_without_its_topic_id_is_copied_again() {
    assert_both_replicas_get_all_records_after(|dir| {
        fs::remove_file(dir.join("partition.metadata")).unwrap();
    });
}

#[test]
fn a_missing_segment_of_the_only_replica_is_listed_as_a_loss() {
    let mut cluster = stopped_with_records(&[1]);
    fs::remove_file(segment(&log_dir(&cluster, 1), 2)).unwrap();

    cluster.start_all().unwrap();

    assert_eq!(produce(&cluster), RECORDS);
    assert_only_lost_offset(&cluster, 2);
}

#[test]
fn a_follower_that_ends_within_the_gap_of_its_leader_saves_its_part() {
    let mut cluster = with_topic(&[1, 2]);
    for offset in 0..RECORDS {
        if offset == 2 {
            assert!(cluster.terminate(broker(2)).unwrap().success());
        }
        assert_eq!(produce(&cluster), offset);
    }
    assert!(cluster.terminate(broker(1)).unwrap().success());
    let damaged = log_dir(&cluster, 1);
    let saved = fs::read(segment(&damaged, 1)).unwrap();
    fs::remove_file(segment(&damaged, 1)).unwrap();
    fs::remove_file(segment(&damaged, 2)).unwrap();

    cluster.start_all().unwrap();

    assert_only_lost_offset(&cluster, 2);
    wait::until("the follower's record", TIMEOUT, || {
        anyhow::ensure!(fs::read(segment(&damaged, 1))? == saved);
        Ok(())
    })
    .unwrap();
    assert_eq!(produce(&cluster), RECORDS);
    assert_only_lost_offset(&cluster, 2);
}

/// The steps of the manual.
#[test]
fn the_only_copy_of_a_log_without_its_topic_id_can_be_put_back() {
    let mut cluster = stopped_with_records(&[1]);
    fs::remove_file(log_dir(&cluster, 1).join("partition.metadata")).unwrap();
    cluster.start_all().unwrap();
    let cli = Cli::for_cluster(&cluster).unwrap();
    cli.wait_for_output("loss list", "orders-0 has lost at least 4")
        .unwrap();
    assert!(cluster.terminate(broker(1)).unwrap().success());

    let steps = "cp orders-0/partition.metadata orders-0.*-stray/ && mv orders-0 ../orders-0.empty \
                 && mv orders-0.*-stray orders-0";
    let mut shell = Command::new("sh");
    shell
        .args(["-c", steps])
        .current_dir(cluster.data_dir(broker(1)).unwrap());
    assert!(shell.status().unwrap().success());
    cluster.start_all().unwrap();

    assert_eq!(produce(&cluster), RECORDS);
    read_segments(&log_dir(&cluster, 1)).unwrap();
}
