//! Clusters and topics that are compacted at once.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use harness::cluster::{Cluster, ClusterBuilder, NodeId};
use harness::raw::NewTopic;
use harness::wait;

pub const TIMEOUT: Duration = Duration::from_secs(120);

/// Returns a builder for brokers with a short cleaner backoff.
pub fn fast_cleaner() -> ClusterBuilder {
    Cluster::builder().set("log.cleaner.backoff.ms", 50)
}

/// Lets one broker create the offsets topic. librdkafka's readers look for a coordinator although they join no group, and
/// `status --check` fails once they have found none for some seconds.
pub fn with_offsets_topic(builder: ClusterBuilder) -> ClusterBuilder {
    builder
        .set("offsets.topic.replication.factor", 1)
        .set("offsets.topic.num.partitions", 1)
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

/// Waits for a node to log a line that contains all `words`, and returns the first such line.
pub fn wait_for_log_line(cluster: &Cluster, id: NodeId, words: &[&str]) -> Result<String> {
    wait::until(&format!("{id} logs {words:?}"), TIMEOUT, || {
        let log = cluster.log(id)?;
        let line = log
            .lines()
            .find(|line| words.iter().all(|word| line.contains(word)));
        line.map(str::to_owned).ok_or_else(|| anyhow::anyhow!("not yet"))
    })
}
