//! The cluster of a check, and the comparison of its measurements with their goals.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::cluster::ClusterBuilder;
use harness::diskless::diskless_topic;
use harness::queries;
use harness::tiered::{Bucket, StoreFault, TieredCluster};
use harness::tools::comparison::verdict;
use harness::tools::minio;

use super::workload::{TOPIC, wait_until_writable};

/// The empty values restore the defaults, because the harness's short intervals would change the request counts.
const BROKER_KEYS: &[(&str, &str)] = &[
    ("log.dirs.ephemeral", "true"),
    ("remote.log.manager.task.interval.ms", ""),
    ("log.retention.check.interval.ms", ""),
    ("object.store.delete.delay.ms", ""),
];

/// Starts ephemeral brokers on MinIO with delays like S3's, and waits until every partition of `TOPIC` is writable.
pub fn start(builder: ClusterBuilder, partitions: i32, keys: &[(&str, &str)]) -> Result<TieredCluster> {
    start_on(minio::bucket()?, builder, partitions, keys)
}

/// Like [`start`], on another server.
pub fn start_on(
    bucket: Bucket,
    builder: ClusterBuilder,
    partitions: i32,
    keys: &[(&str, &str)],
) -> Result<TieredCluster> {
    let builder = builder
        .set("offsets.topic.num.partitions", 3)
        .set("transaction.state.log.num.partitions", 3);
    let mut all_keys = keys.to_vec();
    all_keys.extend_from_slice(BROKER_KEYS);
    let tiered = TieredCluster::start(builder, bucket, &all_keys)?;
    queries::create_topic(&tiered.bootstrap, diskless_topic(TOPIC, partitions))?;
    wait_until_writable(&tiered.bootstrap, (0..partitions).collect(), 0)?;
    tiered.bucket.proxy().inject(StoreFault::S3Latency, |_| true);
    Ok(tiered)
}

/// Formats each value with its unit and maximum on a line, and fails with all lines if a value exceeds its maximum.
pub fn goals(measurements: &[(f64, &str, f64)]) -> Result<String> {
    let lines = measurements.iter().map(|&(value, unit, max)| {
        let digits: usize = if max < 1.0 { 4 } else { 2 };
        format!(
            "{value:.digits$} {unit} (goal at most {max}: {})",
            verdict(value, max)
        )
    });
    let summary = lines.collect::<Vec<_>>().join("\n");
    ensure!(measurements.iter().all(|(value, _, max)| value <= max), summary);
    Ok(summary)
}
