//! Brokers with several log directories: a failure of one affects only the replicas stored in it.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use harness::binaries::binary;
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::raw::batch::decode_records;
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic};
use harness::tools::kafka;
use harness::{http_probe, needs, queries, wait};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Records that are acknowledged in each partition.
pub const RECORDS: usize = 3;

/// Produces one record to a partition with acks=all.
pub fn produce(bootstrap: &str, index: i32) {
    let append = || queries::append(bootstrap, ("orders", index), &Batch::new(&[b"one record"]));
    wait::until("it is acknowledged", TIMEOUT, append).unwrap();
}

/// Asserts that the leader serves all acknowledged records.
pub fn assert_readable(bootstrap: &str, index: i32, records: usize) {
    // A new leader may need a moment to advance its high watermark.
    wait::until_equal("everything is readable", TIMEOUT, records, || {
        let mut leader = queries::leader(bootstrap, "orders", index)?;
        let fetched = leader.fetch("orders", index, 0, FetchLimits::default())?;
        anyhow::ensure!(fetched.error == 0, "orders-{index}: error {}", fetched.error);
        Ok(decode_records(&fetched.records)?.len())
    })
    .unwrap();
}

/// Returns the partitions of `orders` stored in a directory.
pub fn partitions_in(directory: &Path) -> BTreeSet<i32> {
    let names = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let indexes = names.filter_map(|name| name.strip_prefix("orders-")?.parse().ok());
    indexes.collect()
}

/// Longer than the tests, so that the controller must react without the session timeout.
const SESSION_TIMEOUT_MS: u32 = 600_000;
const PARTITIONS: i32 = 6;

/// `orders`, with every partition on all three brokers and led by broker 1.
fn orders() -> NewTopic {
    let everywhere: Vec<(i32, &[i32])> = (0..PARTITIONS).map(|index| (index, &[1, 2, 3][..])).collect();
    NewTopic::new("orders", PARTITIONS, 3)
        .assigned(&everywhere)
        .with("min.insync.replicas", "1")
}

/// Creates `orders` on three brokers and produces to every partition.
fn create_and_fill(bootstrap: &str) {
    queries::create_topic(bootstrap, orders()).unwrap();
    for _ in 0..RECORDS {
        (0..PARTITIONS).for_each(|index| produce(bootstrap, index));
    }
}

#[test]
fn log_dir_failure_affects_only_its_own_replicas() {
    let mut cluster = Cluster::builder()
        .set("broker.session.timeout.ms", SESSION_TIMEOUT_MS)
        .controllers(3)
        .brokers(3)
        .directories(3)
        // Frequent checkpoints detect the failure quickly.
        .set("replica.high.watermark.checkpoint.interval.ms", 200)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    create_and_fill(&bootstrap);
    let directories = cluster.directories(broker(1)).unwrap();
    let held: Vec<BTreeSet<i32>> = directories
        .iter()
        .map(|directory| partitions_in(directory))
        .collect();
    assert!(held.iter().all(|indexes| indexes.len() == 2), "{held:?}");
    cluster.expect_in_logs("the disk failed");
    cluster.expect_in_logs("a log directory is offline");

    fs::rename(&directories[1], cluster.dir().join("pulled out")).unwrap();

    let lost = &held[1];
    wait::until("others lead what lay there", TIMEOUT, || {
        for partition in queries::partitions(&bootstrap, "orders")? {
            let is_lost = lost.contains(&partition.index);
            let is_kept = partition.leader == 1 && partition.isr == [1, 2, 3];
            let is_elsewhere = [2, 3].contains(&partition.leader) && partition.isr == [2, 3];
            anyhow::ensure!(if is_lost { is_elsewhere } else { is_kept }, "{partition:?}");
        }
        Ok(())
    })
    .unwrap();
    for index in 0..PARTITIONS {
        produce(&bootstrap, index);
        assert_readable(&bootstrap, index, RECORDS + 1);
    }
    let mut status = Command::new(binary("millrace").unwrap());
    let status = status
        .args(["status", "--check"])
        .env("MILLRACE_BOOTSTRAP", &bootstrap);
    let status = status.output().unwrap();
    let output = [&status.stdout[..], &status.stderr].concat();
    let output = String::from_utf8_lossy(&output);
    assert!(!status.status.success(), "{output}");
    assert!(output.contains("without a leader 0"), "{output}");
    let offline = format!("{} is offline", directories[1].display());
    assert!(output.contains(&offline), "{output}");

    // New replicas go to the online directories.
    queries::create_topic(&bootstrap, NewTopic::new("later", 4, 3)).unwrap();
    let scrape = cluster.scrape(broker(1)).unwrap();
    let offline = http_probe::value(&scrape, "kafka_server_replicamanager_offlinereplicacount").unwrap();
    assert!((offline - 2.0).abs() < 0.5, "{offline} replicas are offline");
}

#[test]
fn broker_exits_and_leadership_moves_when_all_log_dirs_fail() {
    let mut cluster = Cluster::builder()
        .set("broker.session.timeout.ms", SESSION_TIMEOUT_MS)
        .brokers(3)
        .directories(2)
        .set("replica.high.watermark.checkpoint.interval.ms", 200)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    create_and_fill(&bootstrap);
    cluster.expect_in_logs("the disk failed");
    cluster.expect_in_logs("log directory is offline");

    for (place, directory) in cluster.directories(broker(1)).unwrap().iter().enumerate() {
        fs::rename(directory, cluster.dir().join(format!("pulled out {place}"))).unwrap();
    }

    let status = cluster.wait_for_exit(broker(1)).unwrap();
    assert_eq!(status.code(), Some(1));
    let others = cluster.address(broker(2)).unwrap();
    wait::until("others lead everything", TIMEOUT, || {
        for partition in queries::partitions(&others, "orders")? {
            let is_elsewhere = [2, 3].contains(&partition.leader) && partition.isr == [2, 3];
            anyhow::ensure!(is_elsewhere, "{partition:?}");
        }
        Ok(())
    })
    .unwrap();
    for index in 0..PARTITIONS {
        produce(&others, index);
        assert_readable(&others, index, RECORDS + 1);
    }
}

/// Only broker 1 was in the ISR when it stopped, so it is the last known leader, but only for the logs that it still
/// has.
#[test]
fn broker_with_a_replaced_log_dir_does_not_lead_its_lost_partitions() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .directories(3)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    create_and_fill(&bootstrap);
    for last in [2, 3, 1] {
        let status = cluster.terminate(broker(last)).unwrap();
        assert!(status.success(), "{status}");
    }
    let exchanged = cluster.directories(broker(1)).unwrap().remove(1);
    let lost = partitions_in(&exchanged);
    assert_eq!(lost.len(), 2);
    fs::rename(&exchanged, cluster.dir().join("exchanged")).unwrap();
    fs::create_dir(&exchanged).unwrap();

    cluster.start(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();
    let alone = cluster.address(broker(1)).unwrap();
    let leaders = |bootstrap: &str| -> anyhow::Result<BTreeSet<(i32, i32)>> {
        let partitions = queries::partitions(bootstrap, "orders")?.into_iter();
        Ok(partitions
            .map(|partition| (partition.index, partition.leader))
            .collect())
    };
    let expected = (0..PARTITIONS).map(|index| (index, if lost.contains(&index) { -1 } else { 1 }));
    let expected: BTreeSet<(i32, i32)> = expected.collect();
    wait::until_equal("it leads what it has", TIMEOUT, expected.clone(), || {
        leaders(&alone)
    })
    .unwrap();
    cluster.start(broker(2)).unwrap();
    cluster.start(broker(3)).unwrap();
    cluster.wait_until_serving().unwrap();
    assert_eq!(leaders(&bootstrap).unwrap(), expected);

    // Only an operator can know that the other replicas have every record.
    cluster.terminate(broker(1)).unwrap();
    let left = cluster.address(broker(2)).unwrap();
    for index in &lost {
        let elected = wait::until("a leader is elected", TIMEOUT, || {
            let code = Connection::open(&left)?.elect_leader(1, "orders", *index)?;
            anyhow::ensure!(code == 0, "error {code}");
            Ok(())
        });
        elected.unwrap();
    }
    cluster.start(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    for index in 0..PARTITIONS {
        assert_readable(&bootstrap, index, RECORDS);
    }
    assert_eq!(partitions_in(&exchanged), lost, "the empty one held the fewest");
}

/// The controller must learn of a log that an operator moved, because it fails over by its record of each replica's
/// directory.
#[test]
fn manually_moved_log_is_served_and_reported_to_the_controller() {
    let mut cluster = Cluster::builder().directories(2).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 2, 1)).unwrap();
    produce(&bootstrap, 0);
    cluster.terminate(broker(1)).unwrap();
    let directories = cluster.directories(broker(1)).unwrap();
    let from = usize::from(!partitions_in(&directories[0]).contains(&0));
    let (from, to) = (&directories[from], &directories[1 - from]);
    fs::rename(from.join("orders-0"), to.join("orders-0")).unwrap();

    cluster.start(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();

    assert_readable(&bootstrap, 0, 1);
    let log = cluster.log(broker(1)).unwrap();
    let output: Vec<&str> = log
        .lines()
        .filter(|line| line.contains("is not in its assigned log directory"))
        .collect();
    assert_eq!(output.len(), 1, "{output:?}");
    assert!(
        output[0].contains("WARN") && output[0].contains("orders-0"),
        "{output:?}"
    );
    assert!(
        output[0].contains(&format!("assigned={}", from.display())),
        "{output:?}"
    );
    wait::until("the controller knows, and a clean stop counts", TIMEOUT, || {
        cluster.terminate(broker(1))?;
        let mark = fs::read_to_string(directories[0].join(".kafka_cleanshutdown"))?;
        cluster.start_all()?;
        anyhow::ensure!(!mark.contains("-1"), "{mark}");
        Ok(())
    })
    .unwrap();
}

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
    needs!(Java);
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
