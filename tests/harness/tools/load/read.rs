//! Reads through librdkafka without a group, either to the end of a topic or alongside a load.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use oracle::{Partition, Read, Reader};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::{BorrowedMessage, Message};
use rdkafka::{ClientContext, Offset, TopicPartitionList};

use crate::client_config::ConnectionConfig;
use crate::tools::librdkafka;

/// The timeout of one poll.
const POLL: Duration = Duration::from_millis(100);

/// Keeps the client's log lines off the terminal; errors come back from the polls.
struct QuietContext;

impl ClientContext for QuietContext {
    fn log(&self, _: rdkafka::config::RDKafkaLogLevel, _: &str, _: &str) {}
    fn error(&self, _: KafkaError, _: &str) {}
}

impl rdkafka::consumer::ConsumerContext for QuietContext {}

fn consumer(
    client_config: &ConnectionConfig,
    settings: &[(&str, &str)],
    topic: &str,
    partitions: i32,
) -> Result<BaseConsumer<QuietContext>> {
    let mut config = librdkafka::config(client_config);
    config
        .set("enable.auto.commit", "false")
        .set("group.id", "none")
        .set("check.crcs", "true")
        .set("enable.partition.eof", "true");
    config
        .set("auto.offset.reset", "earliest")
        .set("fetch.wait.max.ms", "100");
    config
        .set("reconnect.backoff.ms", "20")
        .set("reconnect.backoff.max.ms", "200");
    for (key, value) in settings {
        config.set(*key, *value);
    }
    let consumer: BaseConsumer<QuietContext> = config.create_with_context(QuietContext)?;
    let mut list = TopicPartitionList::new();
    for partition in 0..partitions {
        list.add_partition_offset(topic, partition, Offset::Beginning)?;
    }
    consumer.assign(&list)?;
    Ok(consumer)
}

fn as_read(reader: Reader, message: &impl Message) -> Read {
    Read {
        reader,
        partition: Partition(message.partition().cast_unsigned()),
        offset: message.offset(),
        payload: message.payload().unwrap_or_default().to_vec(),
    }
}

/// Everything in a topic, from the start of each partition to its end.
pub fn read_all(
    client_config: impl Into<ConnectionConfig>,
    topic: &str,
    partitions: i32,
    reader: Reader,
    timeout: Duration,
) -> Result<Vec<Read>> {
    let mut reads = Vec::new();
    let all = (topic, partitions);
    for_each_record(client_config, all, timeout, |message| {
        reads.push(as_read(reader, message));
        Ok(())
    })?;
    Ok(reads)
}

/// Calls `on_record` for every record of a topic, from the start of each partition to its end.
pub fn for_each_record(
    client_config: impl Into<ConnectionConfig>,
    all: (&str, i32),
    timeout: Duration,
    on_record: impl FnMut(&BorrowedMessage<'_>) -> Result<()>,
) -> Result<()> {
    for_each_record_with(&client_config.into(), &[], all, timeout, on_record)
}

/// Like `for_each_record`, with extra client settings.
pub fn for_each_record_with(
    client_config: &ConnectionConfig,
    settings: &[(&str, &str)],
    (topic, partitions): (&str, i32),
    timeout: Duration,
    mut on_record: impl FnMut(&BorrowedMessage<'_>) -> Result<()>,
) -> Result<()> {
    let consumer = consumer(client_config, settings, topic, partitions)?;
    let started = Instant::now();
    let mut ended = BTreeSet::new();
    while ended.len() < usize::try_from(partitions)? {
        let open = usize::try_from(partitions)? - ended.len();
        ensure!(started.elapsed() < timeout, "{open} partitions without an end");
        match consumer.poll(POLL) {
            None => {}
            Some(Ok(message)) => on_record(&message)?,
            Some(Err(KafkaError::PartitionEOF(partition))) => {
                ended.insert(partition);
            }
            // The client retries an unavailable broker by itself.
            Some(Err(KafkaError::MessageConsumption(code))) => {
                ensure!(!is_fatal(code), "reading {topic}: {code}");
            }
            Some(Err(error)) => return Err(error).with_context(|| format!("reading {topic}")),
        }
    }
    Ok(())
}

fn is_fatal(code: rdkafka::types::RDKafkaErrorCode) -> bool {
    use rdkafka::types::RDKafkaErrorCode as Code;
    matches!(
        code,
        Code::BadMessage | Code::Fatal | Code::AutoOffsetReset | Code::UnknownTopicOrPartition
    )
}

/// A reader that follows the load while faults are injected.
pub struct TailReader {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Vec<Read>>>,
}

impl TailReader {
    /// Starts reading every partition from its start.
    pub fn start(bootstrap: &str, topic: &str, partitions: i32, reader: Reader) -> Result<TailReader> {
        TailReader::run(
            consumer(&ConnectionConfig::from(bootstrap), &[], topic, partitions)?,
            reader,
        )
    }

    /// Starts reading as a member of a group, which commits its offsets.
    pub fn start_in_group(
        client_config: &ConnectionConfig,
        topic: &str,
        group: &str,
        reader: Reader,
    ) -> Result<TailReader> {
        let mut config = librdkafka::config(client_config);
        config.set("group.id", group).set("auto.offset.reset", "earliest");
        // A consumer that is dropped polls until it has closed. It would commit the records that it discards.
        config.set("enable.auto.offset.store", "false");
        let consumer: BaseConsumer<QuietContext> = config.create_with_context(QuietContext)?;
        consumer.subscribe(&[topic])?;
        TailReader::run(consumer, reader)
    }

    fn run(consumer: BaseConsumer<QuietContext>, reader: Reader) -> Result<TailReader> {
        let stop = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&stop);
        let thread = std::thread::Builder::new()
            .name("tail".to_owned())
            .spawn(move || {
                let mut reads = Vec::new();
                while !ended.load(Ordering::Relaxed) {
                    if let Some(Ok(message)) = consumer.poll(POLL) {
                        reads.push(as_read(reader, &message));
                        // This fails after a revocation, and the next owner then reads the record again.
                        let _ = consumer.store_offset_from_message(&message);
                    }
                }
                reads
            })?;
        Ok(TailReader {
            stop,
            thread: Some(thread),
        })
    }

    /// Stops the reader and returns everything that it read.
    pub fn finish(mut self) -> Result<Vec<Read>> {
        self.stop.store(true, Ordering::Relaxed);
        let thread = self.thread.take().context("a tail finishes once")?;
        thread.join().map_err(|_| anyhow!("the tail panicked"))
    }
}

impl Drop for TailReader {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}
