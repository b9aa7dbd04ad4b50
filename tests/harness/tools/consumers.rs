//! Stock consumers as members of a group, each a process of its own that prints what it reads.
//!
//! This module must not know what a group should do.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{conformance, kafka, toolchains};
use crate::process::Process;

/// The session timeout, which is the minimum that Kafka allows.
const SESSION_TIMEOUT_MS: &str = "6000";

/// A client that can be a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsumerKind {
    /// `kafka-console-consumer`
    Console,
    /// `kafka-verifiable-consumer`
    Verifiable,
    /// `kcat -G`, which is librdkafka.
    Kcat,
    /// kafka-python
    KafkaPython,
    /// aiokafka
    AioKafka,
    /// kafka-python 2.0.2, which was its newest release from 2020 to 2025.
    OldKafkaPython,
    /// franz-go
    FranzGo,
    /// segmentio's kafka-go
    KafkaGo,
}

/// The cluster, topic and group to consume from.
#[derive(Clone, Copy, Debug)]
pub struct Subscription<'a> {
    /// `bootstrap.servers`.
    pub bootstrap: &'a str,
    pub topic: &'a str,
    pub group: &'a str,
    /// The directory for the members' output.
    pub output_dir: &'a Path,
}

/// A running group member, killed on drop.
pub struct ConsumerProcess {
    process: Process,
    output: PathBuf,
}

impl ConsumerKind {
    /// The client's name.
    pub fn name(self) -> &'static str {
        match self {
            ConsumerKind::Console => "kafka-console-consumer",
            ConsumerKind::Verifiable => "kafka-verifiable-consumer",
            ConsumerKind::Kcat => "kcat -G",
            ConsumerKind::KafkaPython => "kafka-python",
            ConsumerKind::AioKafka => "aiokafka",
            ConsumerKind::OldKafkaPython => "kafka-python 2.0",
            ConsumerKind::FranzGo => "franz-go",
            ConsumerKind::KafkaGo => "kafka-go",
        }
    }

    fn command(self, subscription: Subscription<'_>) -> Result<Command> {
        let Subscription {
            bootstrap,
            topic,
            group,
            ..
        } = subscription;
        let session = format!("session.timeout.ms={SESSION_TIMEOUT_MS}");
        let arguments: Vec<&str> = match self {
            ConsumerKind::Console => vec![
                "--bootstrap-server",
                bootstrap,
                "--topic",
                topic,
                "--group",
                group,
                "--from-beginning",
                "--command-property",
                &session,
            ],
            ConsumerKind::Verifiable => vec![
                "--bootstrap-server",
                bootstrap,
                "--topic",
                topic,
                "--group-id",
                group,
                "--reset-policy",
                "earliest",
                "--session-timeout",
                SESSION_TIMEOUT_MS,
                "--verbose",
            ],
            ConsumerKind::Kcat => vec![
                "-u",
                "-q",
                "-b",
                bootstrap,
                "-X",
                &session,
                "-X",
                "auto.offset.reset=earliest",
                "-G",
                group,
                topic,
            ],
            ConsumerKind::KafkaPython | ConsumerKind::OldKafkaPython => vec![
                "-u",
                "-c",
                KAFKA_PYTHON,
                bootstrap,
                topic,
                group,
                SESSION_TIMEOUT_MS,
            ],
            ConsumerKind::AioKafka => vec!["-u", "-c", AIOKAFKA, bootstrap, topic, group, SESSION_TIMEOUT_MS],
            ConsumerKind::FranzGo | ConsumerKind::KafkaGo => vec![self.name(), bootstrap, topic, group],
        };
        let mut command = self.program()?;
        command.args(arguments);
        Ok(command)
    }

    fn program(self) -> Result<Command> {
        Ok(match self {
            ConsumerKind::Console | ConsumerKind::Verifiable => kafka::tool(self.name())?,
            ConsumerKind::Kcat => Command::new("kcat"),
            ConsumerKind::KafkaPython => Command::new(conformance::python_with("kafka-python", "kafka")?),
            ConsumerKind::AioKafka => Command::new(conformance::python_with("aiokafka", "aiokafka")?),
            ConsumerKind::OldKafkaPython => Command::new(toolchains::python("requirements-2020")?),
            ConsumerKind::FranzGo | ConsumerKind::KafkaGo => {
                Command::new(toolchains::go_program("go-consumer")?)
            }
        })
    }
}

impl ConsumerProcess {
    /// Starts a member. `number` distinguishes the members of one group.
    pub fn start(
        kind: ConsumerKind,
        subscription: Subscription<'_>,
        number: usize,
    ) -> Result<ConsumerProcess> {
        let output = subscription
            .output_dir
            .join(format!("{}-{number}.out", subscription.group));
        let process = Process::start(kind.command(subscription)?, &output)?;
        Ok(ConsumerProcess { process, output })
    }

    /// Kills the member with SIGKILL.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    /// Fails with the tail of the member's output if it has exited.
    pub fn ensure_running(&mut self) -> Result<()> {
        let ended = self.process.exit_status();
        let text = std::fs::read(&self.output)?;
        let tail = String::from_utf8_lossy(&text[text.len().saturating_sub(600)..]).into_owned();
        ensure!(ended.is_none(), "a member ended: {ended:?}\n{tail}");
        Ok(())
    }

    /// Returns the numbers of the load's records that the member has printed.
    pub fn read(&self) -> Result<BTreeSet<usize>> {
        let text = std::fs::read(&self.output).context("what a member printed")?;
        Ok(numbers(&String::from_utf8_lossy(&text)))
    }
}

/// Extracts the numbers from values such as `1:42:abc`, anywhere in the text.
pub fn numbers(text: &str) -> BTreeSet<usize> {
    let begins = |at: usize| !text[..at].ends_with(|before: char| before.is_ascii_alphanumeric());
    let values = text
        .match_indices("1:")
        .filter(|(at, _)| begins(*at))
        .filter_map(|(at, start)| text[at + start.len()..].split_once(':'));
    values.filter_map(|(number, _)| number.parse().ok()).collect()
}

/// A kafka-python member with auto-commit, as most users run it.
const KAFKA_PYTHON: &str = r#"
import importlib.metadata, sys
if importlib.metadata.version("kafka-python") == "2.0.2":
    # Its own copy of six cannot import this module since Python 3.12.
    import six
    sys.modules["kafka.vendor.six.moves"] = six.moves
from kafka import KafkaConsumer
servers, topic, group, session = sys.argv[1:]
consumer = KafkaConsumer(topic, bootstrap_servers=servers, group_id=group, auto_offset_reset="earliest",
                         session_timeout_ms=int(session), heartbeat_interval_ms=1000, auto_commit_interval_ms=1000)
for record in consumer:
    print(record.value.decode(), flush=True)
"#;

/// An aiokafka member with auto-commit.
const AIOKAFKA: &str = r#"
import asyncio, sys
from aiokafka import AIOKafkaConsumer
servers, topic, group, session = sys.argv[1:]
async def main():
    consumer = AIOKafkaConsumer(topic, bootstrap_servers=servers, group_id=group, auto_offset_reset="earliest",
                                session_timeout_ms=int(session), heartbeat_interval_ms=1000, auto_commit_interval_ms=1000)
    await consumer.start()
    async for record in consumer:
        print(record.value.decode(), flush=True)
asyncio.run(main())
"#;
