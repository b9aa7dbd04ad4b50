//! Reads whole topics with librdkafka, to compare a mirror with its source.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::cluster::Cluster;
use harness::queries;
use harness::raw::transactions::IsolationLevel;
use harness::tools::librdkafka;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{Message, Offset, TopicPartitionList};

use super::fixture::READ_TIMEOUT;

/// Everything that a consumer sees of a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConsumedRecord {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: Option<i64>,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

impl From<&BorrowedMessage<'_>> for ConsumedRecord {
    fn from(message: &BorrowedMessage<'_>) -> Self {
        let headers = message.headers().into_iter().flat_map(Headers::iter);
        Self {
            partition: message.partition(),
            offset: message.offset(),
            timestamp: message.timestamp().to_millis(),
            key: message.key().map(<[u8]>::to_vec),
            value: message.payload().map(<[u8]>::to_vec),
            headers: headers
                .map(|header| (header.key.to_owned(), header.value.map(<[u8]>::to_vec)))
                .collect(),
        }
    }
}

/// Returns a consumer that checks checksums, commits nothing by itself, and reports the end of each partition.
pub fn consumer(bootstrap: &str, group: &str, isolation: IsolationLevel) -> Result<BaseConsumer> {
    let isolation = match isolation {
        IsolationLevel::Committed => "read_committed",
        IsolationLevel::Uncommitted => "read_uncommitted",
    };
    let mut config = librdkafka::config(&ConnectionConfig::from(bootstrap));
    for (key, value) in [
        ("group.id", group),
        ("isolation.level", isolation),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("enable.partition.eof", "true"),
        ("check.crcs", "true"),
        ("fetch.wait.max.ms", "20"),
    ] {
        config.set(key, value);
    }
    Ok(config.create()?)
}

/// Polls until this many partitions have reached their end, or `records_max` records have arrived.
pub fn poll_to_end(
    consumer: &BaseConsumer,
    partitions: usize,
    records_max: usize,
) -> Result<Vec<ConsumedRecord>> {
    let (started, mut ended, mut records) = (Instant::now(), BTreeSet::new(), Vec::new());
    let mut last_error = None;
    while ended.len() < partitions && records.len() < records_max {
        ensure!(
            started.elapsed() < READ_TIMEOUT,
            "only partitions {ended:?} were read: {last_error:?}"
        );
        match consumer.poll(Duration::from_millis(50)) {
            Some(Ok(message)) => records.push(ConsumedRecord::from(&message)),
            Some(Err(KafkaError::PartitionEOF(partition))) => ended.extend([partition]),
            Some(Err(error)) => last_error = Some(error),
            None => {}
        }
    }
    Ok(records)
}

/// Reads a whole topic. The records are sorted by partition and offset.
pub fn read_topic(bootstrap: &str, topic: &str, isolation: IsolationLevel) -> Result<Vec<ConsumedRecord>> {
    let (consumer, mut assignment) = (
        consumer(bootstrap, "unused", isolation)?,
        TopicPartitionList::new(),
    );
    for partition in queries::partitions(bootstrap, topic)? {
        assignment.add_partition_offset(topic, partition.index, Offset::Beginning)?;
    }
    consumer.assign(&assignment)?;
    let mut records = poll_to_end(&consumer, assignment.count(), usize::MAX)?;
    records.sort();
    Ok(records)
}

/// Fails unless both clusters have the same records in a topic. Returns their number.
pub fn ensure_same_records(
    [source, mirror]: [&str; 2],
    topic: &str,
    isolation: IsolationLevel,
) -> Result<usize> {
    let (expected, actual) = (
        read_topic(source, topic, isolation)?,
        read_topic(mirror, topic, isolation)?,
    );
    let difference = expected.iter().zip(&actual).find(|(one, other)| one != other);
    ensure!(
        expected == actual,
        "{topic}: the source has {} records and the mirror {}; the first difference is {difference:?}",
        expected.len(),
        actual.len()
    );
    Ok(actual.len())
}

/// Asserts that both clusters have the same `count` records in a topic.
#[track_caller]
pub fn assert_same(source: &Cluster, standby: &Cluster, topic: &str, count: usize) {
    let clusters = [source.bootstrap(), standby.bootstrap()];
    let same = ensure_same_records([&clusters[0], &clusters[1]], topic, IsolationLevel::Uncommitted);
    assert_eq!(same.unwrap(), count);
}
