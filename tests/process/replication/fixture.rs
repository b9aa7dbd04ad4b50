//! Writes records and reads metrics while leaders change.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::raw::{Batch, code};
use harness::{TIMEOUT, error_codes, queries, wait};

/// Writes `count` records to partition 0, each exactly once.
pub fn write(cluster: &Cluster, topic: &str, acks: i16, count: usize) -> Result<()> {
    let batch = Batch::new(&vec![&b"a record"[..]; count]).bytes();
    let error = wait::until("a leader that takes it", TIMEOUT, || {
        let error = queries::leader(&cluster.bootstrap(), topic, 0)?
            .produce(topic, 0, acks, &batch)?
            .error;
        let is_early = [code::NOT_LEADER_OR_FOLLOWER, code::UNKNOWN_TOPIC_OR_PARTITION].contains(&error);
        ensure!(!is_early, "error {error}");
        Ok(error)
    })?;
    error_codes::expect("the write", error, &[code::NONE])
}
