//! Brokers with several log directories: a failure of one affects only the replicas stored in it.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::time::Duration;

use tests::binaries::binary;
use tests::cluster::{Cluster, broker};
use tests::fixtures::directories::{RECORDS, assert_readable, partitions_in, produce};
use tests::raw::Connection;
use tests::raw::requests::NewTopic;
use tests::{http_probe, queries, wait};

const TIMEOUT: Duration = Duration::from_secs(30);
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
    let scrape = http_probe::scrape(&cluster.metrics_address(broker(1)).unwrap())
        .unwrap()
        .body;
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
