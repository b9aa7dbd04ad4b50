//! Records with keys, written and read through librdkafka: what compaction is judged by.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rdkafka::ClientContext;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer, ProducerContext};

use super::read::each_record_by;
use crate::access::Access;
use crate::wait;

const LIMIT: Duration = Duration::from_secs(120);

/// A key and its value; nothing is a tombstone.
pub type Pair = (String, Option<String>);

/// A record where it lies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Keyed {
    /// Its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// Milliseconds.
    pub timestamp: Option<i64>,
    /// What it says.
    pub pair: Pair,
}

impl Keyed {
    fn of(message: &impl Message) -> Keyed {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Keyed {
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

/// So many keys, each with a value that tells the round.
pub fn round(keys: usize, round: usize) -> impl Iterator<Item = Pair> {
    (0..keys).map(move |key| (format!("key-{key}"), Some(format!("value {round} of key {key}"))))
}

/// The newest record of each key, tombstones too, in the order of the logs: what a cleaning leaves.
pub fn newest(records: &[Keyed]) -> Vec<Keyed> {
    let mut sorted: Vec<&Keyed> = records.iter().collect();
    sorted.sort();
    let by_key = sorted.into_iter().map(|it| ((it.partition, &it.pair.0), it));
    let by_key: BTreeMap<_, _> = by_key.collect();
    let mut newest: Vec<Keyed> = by_key.into_values().cloned().collect();
    newest.sort();
    newest
}

/// Fails with the first difference.
pub fn expect_same(read: &[Keyed], wanted: &[Keyed]) -> Result<()> {
    let (has, wants) = (read.len(), wanted.len());
    let first = (0..has.max(wants)).find(|at| read.get(*at) != wanted.get(*at));
    match first {
        Some(at) => bail!(
            "{has} records for {wants}: {:?} for {:?}",
            read.get(at),
            wanted.get(at)
        ),
        None => Ok(()),
    }
}

/// Everything in a topic with so many partitions, what transactions aborted too.
pub fn read(bootstrap: &str, topic: &str, partitions: i32) -> Result<Vec<Keyed>> {
    read_as(bootstrap, (topic, partitions), "read_uncommitted")
}

/// The same with this `isolation.level`.
pub fn read_as(bootstrap: &str, all: (&str, i32), isolation: &str) -> Result<Vec<Keyed>> {
    let (mut records, mut last) = (Vec::new(), BTreeMap::new());
    let settings = [("isolation.level", isolation)];
    each_record_by(&bootstrap.into(), &settings, all, LIMIT, |message| {
        let before = last.insert(message.partition(), message.offset());
        ensure!(before < Some(message.offset()), "{message:?} after {before:?}");
        records.push(Keyed::of(message));
        Ok(())
    })?;
    records.sort();
    Ok(records)
}

/// Waits until a topic holds exactly these records.
pub fn until_it_holds(bootstrap: &str, (topic, partitions): (&str, i32), wanted: &[Keyed]) -> Result<()> {
    wait::until(&format!("what {topic} holds"), LIMIT, || {
        expect_same(&read(bootstrap, topic, partitions)?, wanted)
    })
}

#[derive(Default)]
struct Reports(Mutex<Vec<Result<Keyed, KafkaError>>>);

impl ClientContext for Reports {
    fn log(&self, _: rdkafka::config::RDKafkaLogLevel, _: &str, _: &str) {}
    fn error(&self, _: KafkaError, _: &str) {}
}

impl ProducerContext for Reports {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let report = result.as_ref().map(Keyed::of).map_err(|(error, _)| error.clone());
        self.0.lock().expect("no holder panics").push(report);
    }
}

/// An idempotent producer.
pub struct Writer(BaseProducer<Reports>);

impl Writer {
    /// With these further settings.
    pub fn new(bootstrap: &str, settings: &[(&str, &str)]) -> Result<Writer> {
        let mut config = Access::from(bootstrap).config();
        config.set("enable.idempotence", "true");
        for (key, value) in settings {
            config.set(*key, *value);
        }
        let producer: BaseProducer<Reports> = config.create_with_context(Reports::default())?;
        if config.get("transactional.id").is_some() {
            producer.init_transactions(LIMIT)?;
        }
        Ok(Writer(producer))
    }

    /// Gives the records as they were acknowledged.
    pub fn write(&self, topic: &str, pairs: impl IntoIterator<Item = Pair>) -> Result<Vec<Keyed>> {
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
        self.0.flush(LIMIT)?;
        let reports = std::mem::take(&mut *self.0.context().0.lock().expect("no holder panics"));
        let written = reports.into_iter().collect::<Result<Vec<_>, _>>();
        let mut written = written.with_context(|| format!("writing to {topic}"))?;
        written.sort();
        Ok(written)
    }

    /// The same in one transaction, which is committed or aborted.
    pub fn transact(
        &self,
        topic: &str,
        pairs: impl IntoIterator<Item = Pair>,
        commits: bool,
    ) -> Result<Vec<Keyed>> {
        self.0.begin_transaction()?;
        let written = self.write(topic, pairs)?;
        match commits {
            true => self.0.commit_transaction(LIMIT)?,
            false => self.0.abort_transaction(LIMIT)?,
        }
        Ok(written)
    }
}
