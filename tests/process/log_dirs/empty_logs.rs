//! Logs beyond `log.lazy.creation.threshold`, which get their directory with their first record.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::{Batch, NewTopic, code};

fn directories(cluster: &Cluster, id: u32) -> Vec<String> {
    let entries = std::fs::read_dir(cluster.data_dir(broker(id)).unwrap()).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.starts_with("orders-"))
        .collect();
    names.sort();
    names
}

fn end_offset(cluster: &Cluster, partition: i32) -> i64 {
    let mut leader = queries::leader(&cluster.bootstrap(), "orders", partition).unwrap();
    let (error, _, offset) = leader.list_offset("orders", partition, -1).unwrap();
    assert_eq!(error, code::NONE);
    offset
}

#[test]
fn only_partitions_with_records_have_a_directory() {
    let mut cluster = Cluster::builder()
        .set("log.lazy.creation.threshold", 0)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 5, 1)).unwrap();
    let mut leader = queries::leader(&cluster.bootstrap(), "orders", 3).unwrap();
    let produced = leader
        .produce("orders", 3, -1, &Batch::new(&[b"a"]).bytes())
        .unwrap();
    assert_eq!(produced.error, code::NONE);

    assert!(cluster.terminate(broker(1)).unwrap().success());
    let checkpoint = cluster
        .data_dir(broker(1))
        .unwrap()
        .join("recovery-point-offset-checkpoint");
    assert_eq!(std::fs::read_to_string(checkpoint).unwrap(), "0\n1\norders 3 1\n");
    cluster.start_all().unwrap();

    assert_eq!([2, 3].map(|partition| end_offset(&cluster, partition)), [0, 1]);
    assert_eq!(directories(&cluster, 1), ["orders-3"]);
}

#[test]
fn every_partition_has_a_directory_below_the_threshold_or_the_feature_level() {
    let older = Cluster::builder()
        .set("log.lazy.creation.threshold", 0)
        .set("initial.feature.levels", "millrace.version=11");
    for builder in [Cluster::builder(), older] {
        let cluster = builder.start().unwrap();
        queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 1)).unwrap();

        assert_eq!([0, 1].map(|partition| end_offset(&cluster, partition)), [0, 0]);
        assert_eq!(directories(&cluster, 1), ["orders-0", "orders-1"]);
    }
}

#[test]
fn a_missing_directory_is_reported_only_if_its_log_had_records() {
    let mut cluster = Cluster::builder()
        .set("log.lazy.creation.threshold", 0)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 1)).unwrap();
    let mut leader = queries::leader(&cluster.bootstrap(), "orders", 1).unwrap();
    leader
        .produce("orders", 1, -1, &Batch::new(&[b"a"]).bytes())
        .unwrap();
    assert!(cluster.terminate(broker(1)).unwrap().success());
    std::fs::remove_dir_all(cluster.data_dir(broker(1)).unwrap().join("orders-1")).unwrap();

    cluster.start_all().unwrap();

    let log = cluster.log(broker(1)).unwrap();
    let warnings: Vec<&str> = log
        .lines()
        .filter(|line| line.contains("the directory of a log is missing"))
        .collect();
    assert!(
        matches!(warnings[..], [line] if line.contains("orders-1")),
        "{warnings:?}"
    );
}
