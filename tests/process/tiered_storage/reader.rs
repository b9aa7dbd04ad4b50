//! MinIO as the store, and librdkafka as the reader.
#![cfg(feature = "ci")]

use std::ops::Range;

use harness::TIMEOUT;
use harness::orders::brokers;
use harness::tiered::TieredCluster;
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
#[cfg(feature = "librdkafka")]
use harness::tools::load::read_all;
use harness::tools::minio;
use oracle::Reader;

use super::fixture::value;

/// Starts `count` brokers with MinIO as their store.
pub fn on_minio(count: u32) -> TieredCluster {
    TieredCluster::start(brokers(count), minio::bucket().unwrap(), &[]).unwrap()
}

/// Asserts that librdkafka reads exactly these records from the start of partition 0.
#[track_caller]
#[cfg(feature = "librdkafka")]
pub fn assert_reads(tiered: &TieredCluster, topic: &str, offsets: Range<i64>) {
    wait_for_offset(&tiered.bootstrap, (topic, 0), OffsetSpec::Latest, offsets.end).unwrap();
    let reads = read_all(&tiered.bootstrap, topic, 1, Reader(1), TIMEOUT).unwrap();
    assert_eq!(
        reads.iter().map(|read| read.offset).collect::<Vec<_>>(),
        offsets.collect::<Vec<_>>()
    );
    assert_eq!(
        reads
            .iter()
            .find(|read| read.payload != value(read.offset).as_bytes()),
        None
    );
}
