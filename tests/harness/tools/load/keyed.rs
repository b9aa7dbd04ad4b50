//! Keyed records, written and read through librdkafka, for checking compaction.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rdkafka::ClientContext;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer, ProducerContext};

use super::read::for_each_record_with;
use crate::client_config::ConnectionConfig;
use crate::tools::librdkafka;
use crate::wait;

const TIMEOUT: Duration = Duration::from_secs(120);

/// A key and its value. `None` is a tombstone.
pub type KeyValue = (String, Option<String>);

/// A record with its position in a topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyedRecord {
    pub partition: i32,
    pub offset: i64,
    /// Milliseconds.
    pub timestamp: Option<i64>,
    pub pair: KeyValue,
}

impl KeyedRecord {
    fn from_message(message: &impl Message) -> KeyedRecord {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        KeyedRecord {
            partition: message.partition(),
            offset: message.offset(),
            timestamp: message.timestamp().to_millis(),
            pair: (
                text(message.key().unwrap_or_default()),
                message.payload().map(text),
            ),
        }
    }
}

/// Generates `keys` pairs whose values name the round.
pub fn round(keys: usize, round: usize) -> impl Iterator<Item = KeyValue> {
    (0..keys).map(move |key| (format!("key-{key}"), Some(format!("value {round} of key {key}"))))
}

/// Returns the latest record of each key, including tombstones, in log order. This is what compaction leaves.
pub fn latest_per_key(records: &[KeyedRecord]) -> Vec<KeyedRecord> {
    let mut sorted: Vec<&KeyedRecord> = records.iter().collect();
    sorted.sort();
    let by_key = sorted
        .into_iter()
        .map(|record| ((record.partition, &record.pair.0), record));
    let by_key: BTreeMap<_, _> = by_key.collect();
    let mut newest: Vec<KeyedRecord> = by_key.into_values().cloned().collect();
    newest.sort();
    newest
}

/// Fails with the first difference.
pub fn expect_same(read: &[KeyedRecord], expected: &[KeyedRecord]) -> Result<()> {
    let (actual_len, expected_len) = (read.len(), expected.len());
    let first = (0..actual_len.max(expected_len)).find(|at| read.get(*at) != expected.get(*at));
    match first {
        Some(at) => bail!(
            "{actual_len} records for {expected_len}: {:?} for {:?}",
            read.get(at),
            expected.get(at)
        ),
        None => Ok(()),
    }
}

/// Reads a whole topic, including records of aborted transactions.
pub fn read(bootstrap: &str, topic: &str, partitions: i32) -> Result<Vec<KeyedRecord>> {
    read_with_isolation(bootstrap, (topic, partitions), "read_uncommitted")
}

/// Reads a whole topic with this `isolation.level`.
pub fn read_with_isolation(bootstrap: &str, all: (&str, i32), isolation: &str) -> Result<Vec<KeyedRecord>> {
    let (mut records, mut last) = (Vec::new(), BTreeMap::new());
    let settings = [("isolation.level", isolation)];
    for_each_record_with(&bootstrap.into(), &settings, all, TIMEOUT, |message| {
        let before = last.insert(message.partition(), message.offset());
        ensure!(before < Some(message.offset()), "{message:?} after {before:?}");
        records.push(KeyedRecord::from_message(message));
        Ok(())
    })?;
    records.sort();
    Ok(records)
}

/// Waits until a topic holds exactly these records.
pub fn wait_for_records(
    bootstrap: &str,
    (topic, partitions): (&str, i32),
    expected: &[KeyedRecord],
) -> Result<()> {
    wait::until(&format!("what {topic} holds"), TIMEOUT, || {
        expect_same(&read(bootstrap, topic, partitions)?, expected)
    })
}

#[derive(Default)]
struct DeliveryReports(Mutex<Vec<Result<KeyedRecord, KafkaError>>>);

impl ClientContext for DeliveryReports {
    fn log(&self, _: rdkafka::config::RDKafkaLogLevel, _: &str, _: &str) {}
    fn error(&self, _: KafkaError, _: &str) {}
}

impl ProducerContext for DeliveryReports {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let report = result
            .as_ref()
            .map(KeyedRecord::from_message)
            .map_err(|(error, _)| error.clone());
        self.0.lock().expect("no holder panics").push(report);
    }
}

/// An idempotent producer.
pub struct KeyedProducer(BaseProducer<DeliveryReports>);

impl KeyedProducer {
    /// Creates a producer with extra settings.
    pub fn new(bootstrap: &str, settings: &[(&str, &str)]) -> Result<KeyedProducer> {
        let mut config = librdkafka::config(&ConnectionConfig::from(bootstrap));
        config.set("enable.idempotence", "true");
        for (key, value) in settings {
            config.set(*key, *value);
        }
        let producer: BaseProducer<DeliveryReports> =
            config.create_with_context(DeliveryReports::default())?;
        if config.get("transactional.id").is_some() {
            producer.init_transactions(TIMEOUT)?;
        }
        Ok(KeyedProducer(producer))
    }

    /// Writes the pairs and returns the records as acknowledged.
    pub fn write(&self, topic: &str, pairs: impl IntoIterator<Item = KeyValue>) -> Result<Vec<KeyedRecord>> {
        for (key, value) in pairs {
            let mut record = BaseRecord::<str, str>::to(topic).key(&key);
            record.payload = value.as_deref();
            while let Err((error, again)) = self.0.send(record) {
                ensure!(
                    error.rdkafka_error_code() == Some(RDKafkaErrorCode::QueueFull),
                    error
                );
                self.0.poll(Duration::from_millis(10));
                record = again;
            }
        }
        self.0.flush(TIMEOUT)?;
        let reports = std::mem::take(&mut *self.0.context().0.lock().expect("no holder panics"));
        let written = reports.into_iter().collect::<Result<Vec<_>, _>>();
        let mut written = written.with_context(|| format!("writing to {topic}"))?;
        written.sort();
        Ok(written)
    }

    /// Writes the pairs in one transaction, then commits or aborts it.
    pub fn write_in_txn(
        &self,
        topic: &str,
        pairs: impl IntoIterator<Item = KeyValue>,
        commits: bool,
    ) -> Result<Vec<KeyedRecord>> {
        self.0.begin_transaction()?;
        let written = self.write(topic, pairs)?;
        if commits {
            self.0.commit_transaction(TIMEOUT)?
        } else {
            self.0.abort_transaction(TIMEOUT)?
        }
        Ok(written)
    }
}
