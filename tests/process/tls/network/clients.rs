//! Stock clients with and without a client certificate. Each creates a topic, produces to it, and reads the same
//! records back in a group.
#![cfg(feature = "nightly")]

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::client_config::ConnectionConfig;
use harness::clients;
use harness::tools::{kafka, kcat, librdkafka};

use super::cluster::{NetworkedCluster, TRUSTSTORE, bootstrap_servers};
use super::listeners;
use super::programs::ClientProgram;
use crate::report::Report;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{FutureProducer, FutureRecord};

const RECORDS: usize = 1_000;
const CONSUME_TIMEOUT: Duration = Duration::from_secs(60);

/// One client's round trip, which returns a summary.
pub type RoundTrip = fn(&ConnectionConfig, &str) -> Result<String>;

/// The round trip of each client, by name.
pub const CLIENTS: &[(&str, RoundTrip)] = &[
    ("Java", java),
    ("kcat", kcat),
    ("rdkafka", rdkafka),
    ("millrace", millrace),
    ("kafka-python", |access, topic| {
        KAFKA_PYTHON.run(access, topic, RECORDS)
    }),
    ("aiokafka", |access, topic| AIOKAFKA.run(access, topic, RECORDS)),
    ("franz-go", |access, topic| {
        ClientProgram::Franz.run(access, topic, RECORDS)
    }),
];

const KAFKA_PYTHON: ClientProgram = ClientProgram::Python("with_kafka_python.py");
const AIOKAFKA: ClientProgram = ClientProgram::Python("with_aiokafka.py");

/// Downloads the clients' dependencies while the network is still reachable. A missing one fails that client's check
/// later.
pub fn prepare() {
    for program in [KAFKA_PYTHON, ClientProgram::Franz] {
        let _ = program.prepare();
    }
}

/// Runs two checks per client.
pub fn checks(report: &mut Report, cluster: &NetworkedCluster<'_>) {
    for (client, round_trip) in CLIENTS {
        report.check(&format!("client {client}"), || {
            let truststore = cluster.pki.client().join(TRUSTSTORE);
            let client_config =
                ConnectionConfig::tls(&bootstrap_servers(listeners::NO_CLIENT_AUTH), &truststore);
            round_trip(&client_config, &format!("of-{client}"))
        });
        report.check(&format!("client {client} with a certificate"), || {
            round_trip(&cluster.client_config, &format!("of-{client}-with-a-certificate"))
        });
    }
}

fn lines() -> String {
    (0..RECORDS).map(|number| format!("value {number}\n")).collect()
}

/// Fails unless every line came back once.
fn compare(read: &[u8]) -> Result<String> {
    let (wrote, read) = (lines(), std::str::from_utf8(read)?);
    let (mut wrote, mut read): (Vec<&str>, Vec<&str>) = (wrote.lines().collect(), read.lines().collect());
    wrote.sort_unstable();
    read.sort_unstable();
    let (all, found) = (wrote.len(), read.len());
    ensure!(
        wrote == read,
        "{all} records written, {found} read, and they differ"
    );
    Ok(format!("{all} records equal"))
}

fn java(client_config: &ConnectionConfig, topic: &str) -> Result<String> {
    let run = |tool: &str, arguments: String, input: &str| {
        let (mut command, _settings) = kafka::tool_with(client_config, tool)?;
        command.args(arguments.split(' '));
        clients::run(command, input.as_bytes())
    };
    let create = format!("--create --topic {topic} --partitions 3 --replication-factor 3");
    run("kafka-topics", create, "")?;
    run("kafka-console-producer", format!("--topic {topic}"), &lines())?;
    let group = format!("{topic}-readers");
    let consume = format!(
        "--topic {topic} --group {group} --from-beginning --max-messages {RECORDS} --timeout-ms {}",
        CONSUME_TIMEOUT.as_millis()
    );
    let summary = compare(&run("kafka-console-consumer", consume, "")?)?;
    let described = run("kafka-consumer-groups", format!("--describe --group {group}"), "")?;
    let described = String::from_utf8(described)?;
    // An empty partition may have no committed offset. The fourth column is the committed offset.
    let read = described.lines().filter(|line| line.starts_with(&group));
    let read: usize = read
        .filter_map(|line| line.split_whitespace().nth(3)?.parse::<usize>().ok())
        .sum();
    ensure!(
        read == RECORDS,
        "kafka-consumer-groups shows that {read} records of {RECORDS} were read:\n{described}"
    );
    Ok(summary)
}

fn kcat(client_config: &ConnectionConfig, topic: &str) -> Result<String> {
    librdkafka::create_topic(client_config, topic, 3)?;
    let run = |arguments: String, input: &str| {
        let mut command = kcat::command(client_config);
        command.args(arguments.split(' '));
        clients::run(command, input.as_bytes())
    };
    run(format!("-P -t {topic} -X acks=all"), &lines())?;
    let read = format!("-q -c {RECORDS} -X auto.offset.reset=earliest -G {topic}-readers {topic}");
    compare(&run(read, "")?)
}

fn millrace(client_config: &ConnectionConfig, topic: &str) -> Result<String> {
    let settings = tempfile::NamedTempFile::new()?;
    std::fs::write(settings.path(), client_config.properties())?;
    let run = |arguments: String, input: &str| {
        let mut command = Command::new(binary("millrace")?);
        command
            .args(arguments.split(' '))
            .args(["--bootstrap", &client_config.bootstrap]);
        command.arg("--command-config").arg(settings.path());
        clients::run(command, input.as_bytes())
    };
    run(
        format!("topic create {topic} --partitions 3 --replication-factor 3"),
        "",
    )?;
    run(format!("produce {topic}"), &lines())?;
    let consume =
        format!("consume {topic} --group {topic}-readers --from-beginning --max-messages {RECORDS}");
    compare(&run(consume, "")?)
}

/// Uses the librdkafka that these tests link, which is newer than kcat's.
fn rdkafka(client_config: &ConnectionConfig, topic: &str) -> Result<String> {
    librdkafka::create_topic(client_config, topic, 3)?;
    let producer: FutureProducer = librdkafka::config(client_config).set("acks", "all").create()?;
    let wrote = lines();
    let sent = wrote.lines().map(|line| {
        let record = FutureRecord::<(), str>::to(topic).payload(line);
        producer.send_result(record).map_err(|(error, _)| error)
    });
    let sent = sent.collect::<Result<Vec<_>, _>>()?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    for acknowledged in sent {
        runtime.block_on(acknowledged)?.map_err(|(error, _)| error)?;
    }
    let mut member = librdkafka::config(client_config);
    member.set("group.id", format!("{topic}-readers"));
    let consumer: BaseConsumer = member.set("auto.offset.reset", "earliest").create()?;
    consumer.subscribe(&[topic])?;
    let (mut read, mut count, until) = (Vec::new(), 0, Instant::now() + CONSUME_TIMEOUT);
    while count < RECORDS && Instant::now() < until {
        if let Some(record) = consumer.poll(Duration::from_millis(100)) {
            read.extend_from_slice(record?.payload().unwrap_or_default());
            read.push(b'\n');
            count += 1;
        }
    }
    compare(&read)
}
