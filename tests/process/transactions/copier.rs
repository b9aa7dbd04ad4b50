//! The equivalent of `Copier.java` with librdkafka.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use harness::client_config::ConnectionConfig;
use harness::tools::librdkafka;
use harness::wait;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerGroupMetadata};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::OwnedMessage;
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use rdkafka::{Message, Offset, TopicPartitionList};

pub const OUTPUT: &str = "copied-by-librdkafka";
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const RECORDS_MAX: usize = 500;

/// Copies until stopped. Returns the failures after which it restarted with new clients.
pub fn run(bootstrap: &str, stop: &AtomicBool) -> Vec<String> {
    let mut failures = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        failures.extend(copy(bootstrap, stop).err().map(|error| format!("{error:#}")));
    }
    failures
}

fn copy(bootstrap: &str, stop: &AtomicBool) -> Result<()> {
    let mut config = librdkafka::config(&ConnectionConfig::from(bootstrap));
    config.set("reconnect.backoff.max.ms", "1000");
    let producer: ThreadedProducer<DefaultProducerContext> =
        config.clone().set("transactional.id", "librdkafka").create()?;
    config
        .set("group.id", "librdkafka")
        .set("group.instance.id", "only");
    config
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    let consumer: BaseConsumer = config.create()?;
    retry(|| producer.init_transactions(CALL_TIMEOUT))?;
    consumer.subscribe(&["numbers"])?;
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        let records = next_records(&consumer);
        if records.is_empty() {
            if let Some((code, reason)) = consumer.client().fatal_error() {
                bail!("the consumer: {code}: {reason}");
            }
            continue;
        }
        count += 1;
        let aborts = count % 10 == 0;
        producer.begin_transaction()?;
        let mut spans = BTreeMap::new();
        for record in &records {
            let number: i32 = str::from_utf8(record.payload().unwrap_or_default())?.parse()?;
            let value = format!("{} {number}", if aborts { "aborted" } else { "copy of" });
            let copy = BaseRecord::<(), str>::to(OUTPUT)
                .partition(number % 3)
                .payload(&value);
            producer.send(copy).map_err(|(error, _)| error)?;
            spans.entry(record.partition()).or_insert((record.offset(), 0)).1 = record.offset() + 1;
        }
        let (mut starts, mut ends) = (TopicPartitionList::new(), TopicPartitionList::new());
        for (partition, (start, end)) in spans {
            starts.add_partition_offset("numbers", partition, Offset::Offset(start))?;
            ends.add_partition_offset("numbers", partition, Offset::Offset(end))?;
        }
        send_offsets(
            &producer,
            ends,
            consumer.group_metadata().context("it is in a group")?,
        )?;
        // The binding's own flush, which starts a commit, polls only ten times a second.
        wait::until("the acknowledgements", CALL_TIMEOUT, || {
            Ok(producer.flush(Duration::ZERO)?)
        })?;
        if aborts {
            retry(|| producer.abort_transaction(CALL_TIMEOUT))?;
            consumer
                .seek_partitions(starts, CALL_TIMEOUT)?
                .elements()
                .iter()
                .try_for_each(|element| element.error())?;
        } else {
            retry(|| producer.commit_transaction(CALL_TIMEOUT))?;
        }
    }
    Ok(())
}

/// librdkafka 2.12 can hang in this call past its timeout when the group's coordinator has left the cluster. The call
/// therefore runs on its own thread, which is abandoned in that case.
fn send_offsets(
    producer: &ThreadedProducer<DefaultProducerContext>,
    ends: TopicPartitionList,
    group: ConsumerGroupMetadata,
) -> Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(3);
    let (producer, (returned, returns)) = (producer.clone(), mpsc::channel());
    let caller = std::thread::spawn(move || {
        retry(|| {
            let result = producer.send_offsets_to_transaction(&ends, &group, TIMEOUT);
            // An abandoned thread has no receiver.
            let _ = returned.send(());
            result
        })
    });
    loop {
        match returns.recv_timeout(2 * TIMEOUT) {
            Ok(()) => {}
            Err(RecvTimeoutError::Timeout) => bail!("send_offsets_to_transaction overstayed its timeout"),
            Err(RecvTimeoutError::Disconnected) => return caller.join().ok().context("it panicked")?,
        }
    }
}

/// Polls the next records. The client recovers from non-fatal errors by itself.
fn next_records(consumer: &BaseConsumer) -> Vec<OwnedMessage> {
    let waits = (0..RECORDS_MAX).map(|at| Duration::from_millis(if at == 0 { 100 } else { 0 }));
    let records = waits.map_while(|wait| Some(consumer.poll(wait)?.ok()?.detach()));
    records.collect()
}

/// Retries a call while librdkafka reports a retriable error.
fn retry(call: impl Fn() -> KafkaResult<()>) -> Result<()> {
    let result = wait::until("a call of the producer", CALL_TIMEOUT, || match call() {
        Err(KafkaError::Transaction(error)) if error.is_retriable() => Err(error.into()),
        result => Ok(result),
    });
    Ok(result??)
}
