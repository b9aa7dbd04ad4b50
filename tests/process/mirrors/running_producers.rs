//! A promoted cluster takes over the address of Apache Kafka, while producers of Java and librdkafka keep running.
#![cfg(feature = "nightly")]

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};

use anyhow::{Context, Result, anyhow, ensure};
use harness::client_config::ConnectionConfig;
use harness::clients::millrace;
use harness::cluster::broker;
use harness::raw::NewTopic;
use harness::raw::transactions::IsolationLevel;
use harness::tools::{kafka, librdkafka};
use harness::{TIMEOUT, queries, wait};
use parking_lot::Mutex;
use rdkafka::ClientContext;
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};

use super::comparison::read_topic;
use super::from_kafka::cluster;

const KINDS: [&str; 4] = [
    "Java idempotent",
    "Java transactional",
    "librdkafka idempotent",
    "librdkafka transactional",
];

/// A producer that sends one record at a time.
enum Sender {
    Java(Child, BufReader<ChildStdout>),
    Librdkafka {
        producer: BaseProducer<LastDelivery>,
        is_transactional: bool,
    },
}

#[derive(Default)]
struct LastDelivery(Mutex<Option<Result<()>>>);

impl ClientContext for LastDelivery {}

impl ProducerContext for LastDelivery {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        *self.0.lock() = Some(result.as_ref().map(drop).map_err(|(error, _)| anyhow!("{error}")));
    }
}

pub fn move_address() -> Result<String> {
    let mut source = cluster(1).apache_kafka().start()?;
    let mut target = cluster(1).start()?;
    let address = source.bootstrap();
    queries::create_topic(&address, NewTopic::new("orders", 1, 1))?;
    let mut acknowledged = Vec::new();
    let mut old = start_all(&address, "old")?;
    for (kind, sender) in KINDS.iter().zip(&mut old) {
        acknowledged.push(sender.send(format!("{kind} before"))?);
    }
    millrace(
        &target.bootstrap(),
        &format!("mirror create m --source {address} --topic orders"),
    )?;
    millrace(&target.bootstrap(), "mirror promote m")?;

    source.kill(broker(1))?;
    target.terminate(broker(1))?;
    let listener = format!("PLAINTEXT://{address}");
    target.configure(
        broker(1),
        &[("listeners", &listener), ("advertised.listeners", &listener)],
    )?;
    target.start(broker(1))?;
    wait::until("the new leader", TIMEOUT, || {
        queries::leader(&address, "orders", 0)
    })?;

    let mut new = start_all(&address, "new")?;
    let mut report = Vec::new();
    for round in 0..3 {
        for ((kind, old), new) in KINDS.iter().zip(&mut old).zip(&mut new) {
            match old.send(format!("{kind} old {round}")) {
                Ok(value) => acknowledged.push(value),
                Err(error) => {
                    let text = error.to_string();
                    ensure!(!is_timeout(&text), "{kind} got no clear error: {text}");
                    report.extend((round == 0).then(|| format!("{kind}: {text}")));
                }
            }
            acknowledged.push(new.send(format!("{kind} new {round}")).context(*kind)?);
        }
    }
    wait::until_equal("the acknowledged records", TIMEOUT, acknowledged.clone(), || {
        let records = read_topic(&address, "orders", IsolationLevel::Committed)?;
        let values = records
            .into_iter()
            .map(|record| String::from_utf8(record.value.unwrap_or_default()));
        Ok(values.collect::<Result<_, _>>()?)
    })?;
    report.push(format!(
        "the topic has exactly the {} acknowledged records",
        acknowledged.len()
    ));
    Ok(report.join("\n"))
}

fn is_timeout(error: &str) -> bool {
    let error = error.to_lowercase();
    error.contains("timed out") || error.contains("timeout")
}

/// Returns a producer of each of [`KINDS`].
fn start_all(address: &str, name: &str) -> Result<[Sender; 4]> {
    Ok([
        Sender::java(address, None)?,
        Sender::java(address, Some(format!("{name}-java")))?,
        Sender::librdkafka(address, None)?,
        Sender::librdkafka(address, Some(format!("{name}-librdkafka")))?,
    ])
}

impl Sender {
    fn java(address: &str, transactional_id: Option<String>) -> Result<Self> {
        let mut command = kafka::application("process/mirrors/LineProducer.java", &[])?;
        command.arg(address).args(transactional_id);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let output = BufReader::new(child.stdout.take().context("no output")?);
        Ok(Self::Java(child, output))
    }

    fn librdkafka(address: &str, transactional_id: Option<String>) -> Result<Self> {
        let mut config = librdkafka::config(&ConnectionConfig::from(address));
        config.set("enable.idempotence", "true");
        if let Some(id) = &transactional_id {
            config.set("transactional.id", id);
        }
        let producer: BaseProducer<LastDelivery> = config.create_with_context(LastDelivery::default())?;
        let is_transactional = transactional_id.is_some();
        if is_transactional {
            producer.init_transactions(TIMEOUT)?;
        }
        Ok(Self::Librdkafka {
            producer,
            is_transactional,
        })
    }

    /// Returns the value if it was acknowledged.
    fn send(&mut self, value: String) -> Result<String> {
        match self {
            Self::Java(child, output) => {
                writeln!(child.stdin.as_mut().context("no input")?, "{value}")?;
                let mut line = String::new();
                output.read_line(&mut line)?;
                ensure!(line.trim() == "ok", "{}", line.trim());
            }
            Self::Librdkafka {
                producer,
                is_transactional: false,
            } => deliver(producer, &value)?,
            Self::Librdkafka {
                producer,
                is_transactional: true,
            } => {
                producer.begin_transaction()?;
                let delivered = deliver(producer, &value);
                // This error names the cause, and that of the delivery only says that the record was dropped.
                if let Err(error) = producer.commit_transaction(TIMEOUT) {
                    let aborted = producer.abort_transaction(TIMEOUT);
                    return Err(anyhow!(
                        "{error}{}",
                        if aborted.is_ok() { "" } else { " (fatal)" }
                    ));
                }
                delivered?;
            }
        }
        Ok(value)
    }
}

fn deliver(producer: &BaseProducer<LastDelivery>, value: &str) -> Result<()> {
    let record = BaseRecord::<(), str>::to("orders").partition(0).payload(value);
    producer.send(record).map_err(|(error, _)| error)?;
    producer.flush(TIMEOUT)?;
    producer.context().0.lock().take().context("no delivery report")?
}

impl Drop for Sender {
    fn drop(&mut self) {
        if let Self::Java(child, _) = self {
            // The process may have ended already.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}
