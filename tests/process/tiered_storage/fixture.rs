//! Clusters, topics and records for the tests of tiered storage. Every record's value is its expected offset.

use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result};
use harness::cluster::ClusterBuilder;
use harness::raw::admin::resource;
use harness::raw::batch::decode_records;
use harness::raw::requests::{FetchLimits, FetchResult};
use harness::raw::transactions::TopicPartition;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
use harness::tiered::{Bucket, TieredCluster, tiered_topic};
use harness::{TIMEOUT, queries, wait};

/// Starts a cluster with a directory as its store.
pub fn on_directory(builder: ClusterBuilder) -> TieredCluster {
    TieredCluster::start(builder, Bucket::directory().unwrap(), &[]).unwrap()
}

/// Describes a topic with 30 records in a segment, which keeps its local segments after they are copied.
pub fn small_segments(name: &str, partitions: i32, replicas: &[i32]) -> NewTopic {
    tiered_topic(name, partitions, replicas).with("internal.segment.bytes", "4096")
}

/// Creates a topic that rolls, copies and deletes its local segments as soon as possible.
pub fn create(tiered: &TieredCluster, name: &str, partitions: i32, replicas: &[i32]) {
    let topic = small_segments(name, partitions, replicas).with("local.retention.ms", "1");
    queries::create_topic(&tiered.bootstrap, topic).unwrap();
}

/// Returns the value of the record at `offset`.
pub fn value(offset: i64) -> String {
    format!("{offset:0100}")
}

/// Returns the batch of ten records that starts at `offset`.
pub fn batch(offset: i64) -> Batch {
    let values: Vec<_> = (offset..offset + 10).map(value).collect();
    Batch::new(&values.iter().map(String::as_bytes).collect::<Vec<_>>())
}

/// Produces a batch and returns the error code and the base offset.
pub fn produce(tiered: &TieredCluster, (topic, index): TopicPartition<'_>, batch: &Batch) -> (i16, i64) {
    let mut leader = queries::leader(&tiered.bootstrap, topic, index).unwrap();
    let result = leader.produce(topic, index, -1, &batch.bytes()).unwrap();
    (result.error, result.base_offset)
}

/// Writes the records with these offsets.
#[track_caller]
pub fn write(tiered: &TieredCluster, partition: TopicPartition<'_>, offsets: Range<i64>) {
    for offset in offsets.step_by(10) {
        assert_eq!(produce(tiered, partition, &batch(offset)), (code::NONE, offset));
    }
}

/// Waits until the leader has no local record below `end`.
#[track_caller]
pub fn wait_until_remote(tiered: &TieredCluster, partition: TopicPartition<'_>, end: i64) {
    wait_for_offset(&tiered.bootstrap, partition, OffsetSpec::EarliestLocal, end).unwrap();
}

/// Writes records and waits until the leader has deleted its local copy.
#[track_caller]
pub fn write_remote(tiered: &TieredCluster, partition: TopicPartition<'_>, offsets: Range<i64>) {
    write(tiered, partition, offsets.clone());
    wait_until_remote(tiered, partition, offsets.end);
}

/// Sends one Fetch to the leader of partition 0.
pub fn fetch(tiered: &TieredCluster, topic: &str, offset: i64) -> Result<FetchResult> {
    queries::leader(&tiered.bootstrap, topic, 0)?.fetch(topic, 0, offset, FetchLimits::default())
}

/// Returns the offsets in a successful Fetch result.
#[track_caller]
pub fn offsets_of(result: &FetchResult) -> Vec<i64> {
    assert_eq!(result.error, code::NONE);
    decode_records(&result.records)
        .unwrap()
        .iter()
        .map(|record| record.offset)
        .collect()
}

/// Sets a key of a topic, and waits until every running broker reports the value.
pub fn set_topic_key(tiered: &TieredCluster, topic: &str, key: &str, value: &str) {
    tiered
        .cli
        .run(&format!("config set topic:{topic} {key}={value}"))
        .unwrap();
    wait_for_key(tiered, (resource::TOPIC, topic), key, value);
}

/// Sets a key of all brokers, and waits until every running broker reports the value.
pub fn set_broker_key(tiered: &TieredCluster, key: &str, value: &str) {
    tiered
        .cli
        .run(&format!("config set brokers {key}={value}"))
        .unwrap();
    wait_for_key(tiered, (resource::BROKER, ""), key, value);
}

fn wait_for_key(tiered: &TieredCluster, (kind, name): (i8, &str), key: &str, value: &str) {
    for mut broker in tiered.bootstrap.split(',').flat_map(Connection::open) {
        let current = || Ok(broker.describe_config(kind, name, key)?.value);
        wait::until_equal(key, TIMEOUT, value.to_owned(), current).unwrap();
    }
}

/// Returns the base offset of the first segment file of `orders-0` in a log directory.
pub fn first_local_segment(log_dir: &Path) -> Result<i64> {
    let files = std::fs::read_dir(log_dir.join("orders-0"))?.flatten();
    let offsets = files.filter_map(|file| file.file_name().to_str()?.strip_suffix(".log")?.parse().ok());
    offsets.min().context("the log has no segment")
}

/// Returns the values of the records at these offsets, a line each.
pub fn value_lines(offsets: Range<i64>) -> String {
    offsets.map(|offset| value(offset) + "\n").collect()
}
