//! A cluster whose brokers use a bucket, with intervals short enough for tests.

use std::path::PathBuf;

use anyhow::Result;

use super::bucket::Bucket;
use crate::cli::Cli;
use crate::cluster::{Cluster, ClusterBuilder};
use crate::raw::requests::NewTopic;

const SHORT_INTERVALS: &[(&str, &str)] = &[
    ("remote.log.manager.task.interval.ms", "100"),
    ("log.retention.check.interval.ms", "100"),
    ("log.segment.delete.delay.ms", "0"),
    ("object.store.delete.delay.ms", "500"),
];

/// A running cluster and its bucket.
pub struct TieredCluster {
    /// Declared before the bucket, so that the brokers are dropped first.
    pub cluster: Cluster,
    pub bucket: Bucket,
    pub bootstrap: String,
    pub cli: Cli,
}

impl TieredCluster {
    /// Starts the cluster. `broker_keys` override the short intervals; an empty value selects the default.
    pub fn start(
        builder: ClusterBuilder,
        bucket: Bucket,
        broker_keys: &[(&str, &str)],
    ) -> Result<TieredCluster> {
        let mut cluster = builder.prepare()?;
        for id in cluster.brokers() {
            for (key, value) in bucket.broker_keys() {
                cluster.configure(id, &[(key, &value)])?;
            }
            cluster.configure(id, SHORT_INTERVALS)?;
            cluster.configure(id, broker_keys)?;
        }
        cluster.start_all()?;
        Ok(TieredCluster {
            bootstrap: cluster.bootstrap(),
            cli: Cli::for_cluster(&cluster)?,
            cluster,
            bucket,
        })
    }

    /// Writes a backup of the current metadata and returns its path.
    pub fn back_up_metadata(&self) -> Result<PathBuf> {
        let file = tempfile::tempdir_in(self.cluster.dir())?
            .keep()
            .join("metadata.backup");
        self.cli.run(&format!("metadata backup {}", file.display()))?;
        Ok(file)
    }
}

/// Describes a tiered topic whose partitions all have these replicas.
pub fn tiered_topic(name: &str, partitions: i32, replicas: &[i32]) -> NewTopic {
    let assignment: Vec<_> = (0..partitions).map(|index| (index, replicas)).collect();
    NewTopic::new(name, -1, -1)
        .assigned(&assignment)
        .with("remote.storage.enable", "true")
}
