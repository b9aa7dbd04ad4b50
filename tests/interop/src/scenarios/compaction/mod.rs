//! Log compaction scenarios on real processes. Each starts its own cluster.

pub mod cleaner;
pub mod topics;

use anyhow::Result;
use tests::cluster::{Cluster, NodeId};
use tests::scenarios::compaction::TIMEOUT;
use tests::wait;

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
