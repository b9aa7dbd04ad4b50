//! Brokers with several log directories: a failure of one affects only the replicas stored in it.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use interop::kafka;
use serde_json::json;
use tests::clients::millrace;
use tests::cluster::{Cluster, broker};
use tests::fixtures::directories::{RECORDS, assert_readable, partitions_in, produce};
use tests::raw::Connection;
use tests::raw::requests::NewTopic;
use tests::{queries, wait};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Lists the directories of `orders`: logs, future logs and those pending deletion.
fn logs_in(directory: &Path) -> anyhow::Result<Vec<String>> {
    let names = fs::read_dir(directory)?
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned());
    Ok(names.filter(|name| name.starts_with("orders")).collect())
}

/// Runs `kafka-reassign-partitions` with a plan that puts broker 1's `orders-0` in `to`.
fn reassign(cluster: &Cluster, to: &Path, verb: &str) -> String {
    let (bootstrap, plan) = (cluster.bootstrap(), cluster.dir().join("plan.json"));
    let partition = json!({ "topic": "orders", "partition": 0, "replicas": [1, 2], "log_dirs": [to, "any"] });
    fs::write(
        &plan,
        json!({ "version": 1, "partitions": [partition] }).to_string(),
    )
    .unwrap();
    let plan = plan.to_str().unwrap();
    let args = [
        "--bootstrap-server",
        &bootstrap,
        "--reassignment-json-file",
        plan,
        verb,
    ];
    kafka::run("kafka-reassign-partitions", &args).unwrap()
}

/// A move by `kafka-reassign-partitions` with `log_dirs` is throttled, listed, resumed after a kill, and reported to
/// the controller.
#[test]
fn a_log_is_moved_to_another_directory_while_it_is_written() {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .directories(2)
        .set("replica.high.watermark.checkpoint.interval.ms", 200)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    let topic = NewTopic::new("orders", 1, 2).assigned(&[(0, &[1, 2])]);
    queries::create_topic(&bootstrap, topic.with("file.delete.delay.ms", "0")).unwrap();
    (0..RECORDS).for_each(|_| produce(&bootstrap, 0));
    let directories = cluster.directories(broker(1)).unwrap();
    let from = usize::from(!partitions_in(&directories[0]).contains(&0));
    let (from, to) = (&directories[from], &directories[1 - from]);
    let rate = |rate: &str| {
        let line = format!("config set broker:1 replica.alter.log.dirs.io.max.bytes.per.second={rate}");
        millrace(&bootstrap, &line).unwrap();
    };

    rate("0");
    reassign(&cluster, to, "--execute");
    produce(&bootstrap, 0);
    let listed = kafka::run(
        "kafka-log-dirs",
        &["--bootstrap-server", &bootstrap, "--describe"],
    )
    .unwrap();
    assert!(listed.contains(r#""isFuture":true"#), "{listed}");
    cluster.restart(broker(1)).unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    assert_eq!(partitions_in(to), BTreeSet::new());
    rate("1000000");
    let moved = (vec![], vec!["orders-0".to_owned()]);
    wait::until_equal("it has moved", TIMEOUT, moved, || {
        Ok((logs_in(from)?, logs_in(to)?))
    })
    .unwrap();
    let verified = reassign(&cluster, to, "--verify");
    assert!(
        verified.contains("orders-0-1 completed successfully"),
        "{verified}"
    );

    Connection::open(&cluster.address(broker(2)).unwrap())
        .unwrap()
        .elect_leader(0, "orders", 0)
        .unwrap();
    let leader = || Ok(queries::partitions(&bootstrap, "orders")?.remove(0).leader);
    wait::until_equal("its broker leads", TIMEOUT, 1, leader).unwrap();
    produce(&bootstrap, 0);
    assert_readable(&bootstrap, 0, RECORDS + 2);
    cluster.expect_in_logs("the disk failed");
    cluster.expect_in_logs("a log directory is offline");
    fs::rename(to, cluster.dir().join("pulled out")).unwrap();
    wait::until_equal("the other one leads", TIMEOUT, 2, leader).unwrap();
}
