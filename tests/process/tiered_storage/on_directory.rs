//! Remote reads and an empty follower beside Apache Kafka with its `LocalTieredStorage` plugin, both on a directory.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Context, Result};
use harness::cluster::{Cluster, Role};
use harness::tiered::{Bucket, TieredCluster};
use harness::tools::comparison::{Goal, WARM_UP, median, row};
use harness::tools::kafka;

use super::workload::{BROKER_KEYS, Workload, empty_follower_ms, idle_produce_p99_ms};

const MEASUREMENTS: [&str; 5] = [
    "first remote record, median ms",
    "remote read, MiB/s",
    "Produce p99 without a reader, µs",
    "Produce p99 during the read, µs",
    "empty follower in the ISR, median ms",
];

const KAFKA_KEYS: &[(&str, &str)] = &[
    ("remote.log.storage.system.enable", "true"),
    (
        "remote.log.storage.manager.class.name",
        "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
    ),
    ("remote.log.metadata.manager.listener.name", "PLAINTEXT"),
    ("rlmm.config.remote.log.metadata.topic.replication.factor", "1"),
    ("rlmm.config.remote.log.metadata.topic.min.isr", "1"),
    ("rlmm.config.remote.log.metadata.topic.num.partitions", "1"),
    ("log.initial.task.delay.ms", "100"),
];

/// Measures one system after the other, and returns the ratios.
pub fn compare(workload: &Workload) -> Result<String> {
    let mut tiered = TieredCluster::start(Cluster::builder().brokers(2), Bucket::directory()?, BROKER_KEYS)?;
    let ours = measure(&tiered.cluster, workload)
        .inspect_err(|_| tiered.cluster.keep_if_requested())
        .context("Millrace")?;
    drop(tiered);
    let mut peer = start_kafka()?;
    let theirs = measure(&peer, workload)
        .inspect_err(|_| peer.keep_if_requested())
        .context("Apache Kafka")?;
    let rows = MEASUREMENTS
        .iter()
        .enumerate()
        .map(|(at, what)| row(what, [ours[at], theirs[at]], Goal::None));
    Ok(format!(
        "{}\n{}",
        workload.sizes(),
        rows.collect::<Vec<_>>().join("\n")
    ))
}

fn start_kafka() -> Result<Cluster> {
    let builder = Cluster::builder().brokers(2).apache_kafka();
    let mut cluster = builder
        .environment(Role::Broker, "_JAVA_OPTIONS", kafka::PRODUCTION_JVM_OPTIONS)
        .prepare()?;
    let plugin = format!("{}/*", kafka::tiered_storage_jars()?.display());
    let store = cluster.dir().join("store").display().to_string();
    let paths = [
        ("remote.log.storage.manager.class.path", plugin.as_str()),
        ("rsm.config.dir", &store),
    ];
    // Kafka's controller validates a tiered topic against its own configuration.
    for id in cluster.controllers() {
        cluster.configure(id, &[("remote.log.storage.system.enable", "true")])?;
    }
    for id in cluster.brokers() {
        cluster.configure(id, &[BROKER_KEYS, KAFKA_KEYS, &paths].concat())?;
    }
    cluster.start_all()?;
    Ok(cluster)
}

/// Returns the `MEASUREMENTS`. After the warm-up, the store's files are in the page cache and the brokers may have
/// cached indexes, but the log is far larger than a broker's cache of records.
fn measure(cluster: &Cluster, workload: &Workload) -> Result<[f64; 5]> {
    let bootstrap = cluster.bootstrap();
    workload.create_topics(&bootstrap)?;
    workload.write(&bootstrap, f64::INFINITY)?;
    empty_follower_ms(cluster)?;
    let started = Instant::now();
    while started.elapsed() < WARM_UP {
        workload.read(&bootstrap)?;
    }
    let reads = (0..3)
        .map(|_| workload.read(&bootstrap))
        .collect::<Result<Vec<_>>>()?;
    Ok([
        workload.first_record_ms(&bootstrap)?,
        median(reads.iter().map(|read| read.mib_per_second)),
        idle_produce_p99_ms(&bootstrap)? * 1e3,
        median(reads.iter().map(|read| read.produce_p99_ms)) * 1e3,
        empty_follower_ms(cluster)?,
    ])
}
