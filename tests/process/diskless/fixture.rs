//! Clusters and records for the tests of diskless topics. Every record's value is its expected offset.
#![cfg(feature = "ci")]

use std::ops::Range;

use bytes::Bytes;
use harness::cluster::{ClusterBuilder, NodeId, broker};
use harness::diskless::diskless_topic;
use harness::load::transactional::retry_until_ok;
use harness::raw::{Connection, NewTopic};
use harness::tiered::{Bucket, TieredCluster};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use crate::tiered_storage::fixture::batch;

/// Broker keys with which new records stay in the WAL.
pub const UNFLUSHED: &[(&str, &str)] = &[("diskless.flush.interval.ms", "3600000")];
/// Broker keys with which records are flushed at once and stay in the cache.
pub const FLUSHED: &[(&str, &str)] = &[("diskless.flush.interval.ms", "100")];
/// Broker keys with which records are flushed and evicted at once.
pub const EVICTED: &[(&str, &str)] = &[
    ("diskless.flush.interval.ms", "100"),
    ("diskless.cache.bytes", "0"),
];

/// Starts a cluster on a directory, with the diskless partition `ORDERS`.
pub fn start(builder: ClusterBuilder, keys: &[(&str, &str)]) -> TieredCluster {
    start_on(Bucket::directory().unwrap(), builder, keys)
}

/// Like `start`, on this bucket.
pub fn start_on(bucket: Bucket, builder: ClusterBuilder, keys: &[(&str, &str)]) -> TieredCluster {
    let builder = builder
        .set("diskless.wal.interval.ms", 10)
        .set("diskless.merge.interval.ms", 1000);
    let tiered = TieredCluster::start(builder, bucket, keys).unwrap();
    let topic = diskless_topic("orders", 1).with("internal.segment.bytes", "4096");
    queries::create_topic(&tiered.bootstrap, topic).unwrap();
    tiered
}

/// Returns the leader of `ORDERS` and a connection to it.
pub fn leader(tiered: &TieredCluster) -> (NodeId, Connection) {
    let connection = queries::leader(&tiered.bootstrap, "orders", 0).unwrap();
    let id = queries::partitions(&tiered.bootstrap, "orders").unwrap()[0].leader;
    (broker(u32::try_from(id).unwrap()), connection)
}

fn idempotent_batch(offset: i64) -> Vec<u8> {
    batch(offset)
        .with_producer(900_000, 0, i32::try_from(offset).unwrap())
        .bytes()
}

/// Writes the records with these offsets to `ORDERS` as an idempotent producer, which follows a moving leader.
#[track_caller]
pub fn write(bootstrap: &str, offsets: Range<i64>) {
    for offset in offsets.step_by(10) {
        let written = retry_until_ok("Produce", || {
            let result = queries::leader(bootstrap, "orders", 0)?.produce(
                "orders",
                0,
                -1,
                &idempotent_batch(offset),
            )?;
            Ok((ErrorCode(result.error), result.base_offset))
        });
        assert_eq!(written.unwrap(), offset);
    }
}

/// Sends the batch at `offset` once, with `acks=1` and a timeout of a second. For writes that must not succeed.
pub fn try_write(connection: &mut Connection, offset: i64) -> ErrorCode {
    let records = Bytes::from(idempotent_batch(offset)).into();
    let request = ProduceRequest {
        transactional_id: None,
        acks: 1,
        timeout_ms: 1_000,
        topic_data: vec![TopicProduceData {
            name: "orders".to_owned(),
            partition_data: vec![PartitionProduceData { index: 0, records }],
            ..Default::default()
        }],
    };
    connection.call(9, &request).unwrap().responses[0].partition_responses[0].error_code
}

/// Waits until `wal/` has only empty objects, which are seals.
#[track_caller]
pub fn wait_for_empty_wal(tiered: &TieredCluster) {
    wait::until("only seals are left", TIMEOUT, || {
        for key in tiered.bucket.list("wal/")? {
            anyhow::ensure!(
                tiered.bucket.file(&key).metadata()?.len() == 0,
                "{key} has records"
            );
        }
        Ok(())
    })
    .unwrap();
}

/// Asserts that creating the topic fails with a message that contains `part`.
#[track_caller]
pub fn assert_rejected(tiered: &TieredCluster, topic: NewTopic, part: &str) {
    let error = queries::create_topic(&tiered.bootstrap, topic).unwrap_err();
    assert!(error.to_string().contains(part), "{error}");
}
