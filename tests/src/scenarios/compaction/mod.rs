//! Log compaction scenarios on real processes. Each starts its own cluster.

pub mod topics;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use crate::cluster::{Cluster, ClusterBuilder, NodeId};
use crate::http_probe;
use crate::raw::requests::NewTopic;

pub const TIMEOUT: Duration = Duration::from_secs(120);

/// Returns a builder for brokers with a short cleaner backoff.
pub fn fast_cleaner() -> ClusterBuilder {
    Cluster::builder().set("log.cleaner.backoff.ms", 50)
}

/// Returns a topic that is compacted up to its last record shortly after each write.
pub fn compacted_topic(name: &str, partitions: i32, replicas: i16) -> NewTopic {
    NewTopic::new(name, partitions, replicas)
        .with("cleanup.policy", "compact")
        .with("max.compaction.lag.ms", "300")
}

/// Returns the sizes of the files in `dir` whose names end with `suffix`.
pub fn file_sizes(dir: &Path, suffix: &str) -> Result<Vec<u64>> {
    let files = fs::read_dir(dir)?.flatten();
    let files = files.filter(|file| file.file_name().to_string_lossy().ends_with(suffix));
    Ok(files
        .filter_map(|file| Some(file.metadata().ok()?.len()))
        .collect())
}

/// Returns the value of one series of a node.
pub fn metric(cluster: &Cluster, id: NodeId, series: &str) -> Result<f64> {
    http_probe::value(&http_probe::scrape(&cluster.metrics_address(id)?)?.body, series)
}
