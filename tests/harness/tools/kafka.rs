//! Apache Kafka's tools and Java applications. No Millrace code is ever put on their class path.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::declared::Tool;
use crate::apache_kafka::{RELEASE, cache, combined_output, fetch, jars, java};
use crate::binaries::workspace;
use crate::client_config::ConnectionConfig;

/// The JVM options of `kafka-server-start`. By default the harness uses options for a fast start instead.
pub const PRODUCTION_JVM_OPTIONS: &str =
    "-Xms1g -Xmx1g -XX:TieredStopAtLevel=4 -XX:-UseSerialGC -XX:+UseG1GC -XX:MaxGCPauseMillis=20";

/// The tools that a distribution has scripts for, and the classes behind them.
const TOOLS: &[(&str, &str)] = &[
    ("kafka-topics", "org.apache.kafka.tools.TopicCommand"),
    (
        "kafka-producer-perf-test",
        "org.apache.kafka.tools.ProducerPerformance",
    ),
    ("kafka-console-producer", "org.apache.kafka.tools.ConsoleProducer"),
    (
        "kafka-console-consumer",
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
    ),
    (
        "kafka-consumer-groups",
        "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    ),
    (
        "kafka-consumer-perf-test",
        "org.apache.kafka.tools.ConsumerPerformance",
    ),
    (
        "kafka-verifiable-consumer",
        "org.apache.kafka.tools.VerifiableConsumer",
    ),
    ("kafka-groups", "org.apache.kafka.tools.GroupsCommand"),
    (
        "kafka-share-groups",
        "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    ),
    (
        "kafka-console-share-consumer",
        "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    ),
    (
        "kafka-share-consumer-perf-test",
        "org.apache.kafka.tools.ShareConsumerPerformance",
    ),
    (
        "kafka-streams-groups",
        "org.apache.kafka.tools.streams.StreamsGroupCommand",
    ),
    (
        "kafka-client-metrics",
        "org.apache.kafka.tools.ClientMetricsCommand",
    ),
    ("kafka-get-offsets", "org.apache.kafka.tools.GetOffsetShell"),
    (
        "kafka-broker-api-versions",
        "org.apache.kafka.tools.BrokerApiVersionsCommand",
    ),
    ("kafka-cluster", "org.apache.kafka.tools.ClusterTool"),
    ("kafka-dump-log", "org.apache.kafka.tools.DumpLogSegments"),
    ("kafka-configs", "org.apache.kafka.tools.ConfigCommand"),
    (
        "kafka-delegation-tokens",
        "org.apache.kafka.tools.DelegationTokenCommand",
    ),
    ("kafka-acls", "org.apache.kafka.tools.AclCommand"),
    ("kafka-transactions", "org.apache.kafka.tools.TransactionsCommand"),
    ("kafka-features", "org.apache.kafka.tools.FeatureCommand"),
    ("kafka-storage", "kafka.tools.StorageTool"),
    (
        "kafka-verifiable-producer",
        "org.apache.kafka.tools.VerifiableProducer",
    ),
    (
        "kafka-leader-election",
        "org.apache.kafka.tools.LeaderElectionCommand",
    ),
    (
        "kafka-metadata-quorum",
        "org.apache.kafka.tools.MetadataQuorumCommand",
    ),
    (
        "kafka-reassign-partitions",
        "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    ),
    ("kafka-log-dirs", "org.apache.kafka.tools.LogDirsCommand"),
    (
        "kafka-delete-records",
        "org.apache.kafka.tools.DeleteRecordsCommand",
    ),
    (
        "kafka-log-compaction-tester",
        "org.apache.kafka.tools.LogCompactionTester",
    ),
];

/// Returns the directory of the extra jars for Kafka Streams. They are separate because they are large and no test
/// needs them.
pub fn streams_jars() -> Result<PathBuf> {
    profile_jars("streams", "-DincludeArtifactIds=kafka-streams,rocksdbjni")
}

/// Returns the directory of the jar with Kafka's `LocalTieredStorage` plugin.
pub fn tiered_storage_jars() -> Result<PathBuf> {
    profile_jars("tiered", "-DincludeClassifiers=test-fixtures")
}

/// Returns the directory of the jars of an older release.
pub fn jars_of(release: &str) -> Result<PathBuf> {
    cached_jars(&format!("kafka-{release}"), &[&format!("-Dkafka={release}")])
}

fn profile_jars(profile: &str, filter: &str) -> Result<PathBuf> {
    cached_jars(
        &format!("kafka-{profile}-{RELEASE}"),
        &[&format!("-P{profile}"), filter],
    )
}

fn cached_jars(name: &str, choice: &[&str]) -> Result<PathBuf> {
    let dir = cache()?.join(name);
    if !dir.exists() {
        fs::create_dir_all(cache()?)?;
        let unfinished = tempfile::tempdir_in(cache()?)?;
        fetch(unfinished.path(), choice)?;
        fs::rename(unfinished.path(), &dir)?;
    }
    Ok(dir)
}

/// Returns the command that runs a single-file Java application. `source` is relative to `tests/`, and `more` lists
/// extra jar directories.
pub fn application(source: &str, more: &[PathBuf]) -> Result<Command> {
    Tool::Java.assert_declared();
    let jars = jars()?;
    let dirs: Vec<String> = more
        .iter()
        .chain([&jars])
        .map(|dir| format!("{}/*", dir.display()))
        .collect();
    let mut command = Command::new("java");
    command.args([
        "-Xmx512m",
        "-XX:+UseSerialGC",
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    ]);
    command
        .args(["-cp", &dirs.join(":")])
        .arg(workspace().join("tests").join(source));
    Ok(command)
}

/// The command of a tool, by the name of its script, without arguments.
pub fn tool(name: &str) -> Result<Command> {
    Tool::Java.assert_declared();
    let class = TOOLS.iter().find(|(script, _)| *script == name);
    let class = class
        .with_context(|| format!("{name} is not in the table of tools"))?
        .1;
    Ok(java(&jars()?, class, "512m"))
}

/// Runs a tool and returns its stdout. On failure the error includes all output.
pub fn run(name: &str, arguments: &[&str]) -> Result<String> {
    let mut command = tool(name)?;
    let output = command.args(arguments).output()?;
    let text = combined_output(&output);
    ensure!(
        output.status.success(),
        "{name} {}: {}\n{text}",
        arguments.join(" "),
        output.status
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Builds a tool's command with these connection settings. The returned settings file must outlive the command.
pub fn tool_with(client_config: &ConnectionConfig, name: &str) -> Result<(Command, tempfile::NamedTempFile)> {
    let settings = tempfile::NamedTempFile::new()?;
    fs::write(settings.path(), client_config.properties())?;
    let mut command = tool(name)?;
    command.args(["--bootstrap-server", &client_config.bootstrap]);
    command.arg("--command-config").arg(settings.path());
    if let Some(options) = client_config.java_options() {
        command.env("JDK_JAVA_OPTIONS", options);
    }
    Ok((command, settings))
}

/// Runs a tool with these connection settings and returns its stdout.
pub fn run_with(client_config: &ConnectionConfig, name: &str, arguments: &[&str]) -> Result<String> {
    let (mut command, _settings) = tool_with(client_config, name)?;
    let output = command.args(arguments).output()?;
    let words = arguments.join(" ");
    ensure!(
        output.status.success(),
        "{name} {words}: {}",
        combined_output(&output)
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a tool and returns whether it succeeded, and its stdout.
pub fn try_run(name: &str, arguments: &[&str]) -> Result<(bool, String)> {
    let output = tool(name)?.args(arguments).output()?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok((output.status.success(), printed))
}
