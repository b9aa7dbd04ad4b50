//! Scenarios that check what consumers read from a compacted topic.

use anyhow::{Result, ensure};

use super::{TIMEOUT, compacted_topic, fast_cleaner, file_sizes, metric};
use crate::clients::millrace;
use crate::cluster::broker;
use crate::raw::Connection;
use crate::raw::requests::code;
use crate::scenarios::expect;
use crate::{queries, wait};

/// The offsets topic stays small under frequent commits, and a new coordinator loads the latest commits from it.
pub fn commits_are_compacted() -> Result<String> {
    const COMMITS: i64 = 1_000;
    let mut cluster = fast_cleaner()
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, compacted_topic("users", 2, 1))?;
    let mut coordinator = wait::until("the first commit", TIMEOUT, || {
        let mut coordinator = Connection::open(&queries::coordinator(&bootstrap, "readers")?.1)?;
        ensure!(coordinator.commit("readers", "users", &[(1, 7)])? == [code::NONE]);
        Ok(coordinator)
    })?;
    millrace(
        &bootstrap,
        "config set topic:__consumer_offsets internal.segment.bytes=4096",
    )?;
    for offset in 1..=COMMITS {
        let codes = coordinator.commit("readers", "users", &[(0, offset)])?;
        expect("a commit", codes[0], &[code::NONE])?;
    }
    let dir = cluster.data_dir(broker(1))?.join("__consumer_offsets-0");
    let size_bytes = wait::until("the offsets topic is small", TIMEOUT, || {
        let size_bytes: u64 = file_sizes(&dir, ".log")?.iter().sum();
        ensure!(size_bytes < 3 * 4_096, "{size_bytes} bytes");
        Ok(size_bytes)
    })?;
    ensure!(metric(&cluster, broker(1), "millrace_log_cleaned_bytes_total")? > 0.0);

    cluster.restart(broker(1))?;
    wait::until_equal("the commits", TIMEOUT, vec![COMMITS, 7], || {
        let committed = Connection::open(&bootstrap)?.committed("readers", "users", 2)?;
        Ok(committed.iter().map(|commit| commit.offset).collect())
    })?;
    Ok(format!(
        "{COMMITS} commits in {size_bytes} bytes, the last ones there after a kill"
    ))
}
