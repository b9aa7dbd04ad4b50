//! Compares a mirror with its source.

use interop::mirror;
use tests::cluster::Cluster;
use tests::raw::transactions::IsolationLevel;

/// Asserts that both clusters have the same `count` records in a topic.
#[track_caller]
pub fn assert_same(source: &Cluster, standby: &Cluster, topic: &str, count: usize) {
    let clusters = [source.bootstrap(), standby.bootstrap()];
    let same = mirror::ensure_same_records([&clusters[0], &clusters[1]], topic, IsolationLevel::Uncommitted);
    assert_eq!(same.unwrap(), count);
}
