//! The ways to lose a record: each is either prevented or listed.
#![cfg(feature = "ci")]

use std::fs::{self, File};

use harness::cli::Cli;
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};

const SEGMENT: &str = "orders-0/00000000000000000000.log";

/// Writes a record, and returns its offset.
fn produce(cluster: &Cluster) -> i64 {
    let append = || queries::append(&cluster.bootstrap(), ("orders", 0), &Batch::new(&[b"a"]));
    wait::until("a write", TIMEOUT, append).unwrap()
}

/// Returns a cluster whose only broker has written three records and stopped.
fn stopped_with_three_records() -> Cluster {
    let mut cluster = Cluster::builder().start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 1)).unwrap();
    assert_eq!([(); 3].map(|()| produce(&cluster)), [0, 1, 2]);
    assert!(cluster.terminate(broker(1)).unwrap().success());
    cluster
}

fn assert_three_records_are_listed(cluster: &Cluster) {
    let cli = Cli::for_cluster(cluster).unwrap();
    let listed = cli.wait_for_output("loss list", "orders-0 has lost at least 3 committed records");
    assert!(listed.unwrap().contains("within offsets 0 to 2"));
    let loss = &cli.json("loss list").unwrap()[0];
    assert_eq!(
        (&loss["first_offset"], &loss["last_offset"]),
        (&0.into(), &2.into())
    );
}

#[test]
fn a_log_that_ends_below_its_high_watermark_is_listed() {
    let mut cluster = stopped_with_three_records();
    File::create(cluster.data_dir(broker(1)).unwrap().join(SEGMENT)).unwrap();

    cluster.start_all().unwrap();

    assert_eq!(produce(&cluster), 0);
    assert_three_records_are_listed(&cluster);
    let log = cluster.log(broker(1)).unwrap();
    assert!(log.contains("the log ends below its checkpointed high watermark"));
}

#[test]
fn a_log_whose_directory_is_gone_is_listed_and_a_damaged_checkpoint_is_logged() {
    let mut cluster = stopped_with_three_records();
    let dir = cluster.data_dir(broker(1)).unwrap();
    fs::remove_dir_all(dir.join("orders-0")).unwrap();
    fs::write(dir.join("empty-log-checkpoint"), "damage").unwrap();

    cluster.start_all().unwrap();

    assert_three_records_are_listed(&cluster);
    let log = cluster.log(broker(1)).unwrap();
    let mut lines = log.lines();
    assert!(
        lines.any(|line| line.contains("a checkpoint is damaged") && line.contains("empty-log-checkpoint"))
    );
}

#[test]
fn records_that_were_deleted_are_not_listed_as_lost() {
    let mut cluster = stopped_with_three_records();
    cluster.start_all().unwrap();
    let cli = Cli::for_cluster(&cluster).unwrap();
    assert_eq!(produce(&cluster), 3);
    millrace(&cluster.bootstrap(), "topic delete-records orders --before 2").unwrap();
    assert!(cluster.terminate(broker(1)).unwrap().success());
    fs::remove_dir_all(cluster.data_dir(broker(1)).unwrap().join("orders-0")).unwrap();

    cluster.start_all().unwrap();

    let listed = cli.wait_for_output("loss list", "orders-0 has lost at least 2 committed records");
    assert!(listed.unwrap().contains("within offsets 2 to 3"));
}

#[test]
fn the_checkpoint_of_a_deleted_topic_says_nothing_about_a_later_one_with_its_name() {
    let mut cluster = stopped_with_three_records();
    let dir = cluster.data_dir(broker(1)).unwrap();
    let checkpoints = ["replication-offset-checkpoint", "committed-epoch-checkpoint"]
        .map(|name| (dir.join(name), fs::read(dir.join(name)).unwrap()));
    cluster.start_all().unwrap();
    let cli = Cli::for_cluster(&cluster).unwrap();
    millrace(&cluster.bootstrap(), "topic delete orders").unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 1)).unwrap();
    assert_eq!(produce(&cluster), 0);
    assert!(cluster.terminate(broker(1)).unwrap().success());
    // As after a crash before the next checkpoint.
    for (path, content) in checkpoints {
        fs::write(path, content).unwrap();
    }

    cluster.start_all().unwrap();

    assert_eq!(produce(&cluster), 1);
    assert!(!cluster.log(broker(1)).unwrap().contains("the log ends below"));
    assert_eq!(cli.json("loss list").unwrap(), serde_json::json!([]));
}

#[test]
fn writes_resume_when_min_insync_replicas_is_lowered_in_an_outage() {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("restart.lease.wait.ms", 0)
        .start()
        .unwrap();
    let topic = NewTopic::new("orders", 1, 2).assigned(&[(0, &[1, 2])]);
    queries::create_topic(&cluster.bootstrap(), topic.with("min.insync.replicas", "2")).unwrap();
    assert_eq!(produce(&cluster), 0);
    cluster.terminate(broker(2)).unwrap();

    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let lowered = connection.alter_config(
        resource::TOPIC,
        "orders",
        &[("min.insync.replicas", ConfigOp::Set("1"))],
    );

    assert_eq!(lowered.unwrap(), code::NONE);
    assert_eq!(produce(&cluster), 1);
}
