//! Apache Kafka's nodes, which a cluster can run instead of Millrace's as the reference for a comparison.
//!
//! `tests/kafka/pom.xml` names the release. Maven downloads the jars once, into a cache outside the workspace.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};

use crate::binaries::workspace;

/// The release that `tests/kafka/pom.xml` names.
pub const RELEASE: &str = "4.4.0";

/// Returns the download cache, outside the workspace.
pub fn cache() -> Result<PathBuf> {
    let cache = match std::env::var_os("XDG_CACHE_HOME") {
        Some(cache) => PathBuf::from(cache),
        None => PathBuf::from(std::env::var_os("HOME").context("HOME, for a cache folder")?).join(".cache"),
    };
    Ok(cache.join("millrace"))
}

/// Returns the directory of the jars, downloading them if needed.
pub fn jars() -> Result<PathBuf> {
    let dir = match std::env::var_os("KAFKA_LIB") {
        Some(dir) => PathBuf::from(dir),
        None => cache()?.join(format!("kafka-{RELEASE}")),
    };
    let has_jar = |name: &str| dir.join(format!("{name}-{RELEASE}.jar")).exists();
    if !(has_jar("kafka_2.13") && has_jar("kafka-tools") && has_jar("kafka-clients")) {
        fetch(&dir, &[])?;
    }
    Ok(dir)
}

/// Downloads the jars that these Maven options select into `dir`.
pub fn fetch(dir: &Path, choice: &[&str]) -> Result<()> {
    fetch_project("tests/kafka/pom.xml", dir, choice)
}

/// Copies the dependencies of one of the repository's Maven projects into `dir`.
pub fn fetch_project(pom: &str, dir: &Path, choice: &[&str]) -> Result<()> {
    let mut maven = Command::new("mvn");
    maven.args(["-q", "-B", "-f"]).arg(workspace().join(pom));
    maven.arg("dependency:copy-dependencies").args(choice);
    maven.arg(format!("-DoutputDirectory={}", dir.display()));
    ensure!(
        maven.status().context("mvn")?.success(),
        "the jars could not be fetched"
    );
    Ok(())
}

/// Returns the command that runs a class from `jars`, with options for a fast start.
pub fn java(jars: &Path, class: &str, heap: &str) -> Command {
    let mut command = Command::new("java");
    command
        .arg(format!("-Xmx{heap}"))
        .arg("-XX:+UseSerialGC")
        .arg("-XX:TieredStopAtLevel=1");
    command.arg("-cp").arg(format!("{}/*", jars.display()));
    if class != "kafka.Kafka" {
        command.arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=warn");
    }
    command.arg(class);
    command
}

/// Returns standard output followed by standard error.
pub fn combined_output(output: &Output) -> String {
    let both = [output.stdout.as_slice(), output.stderr.as_slice()].concat();
    String::from_utf8_lossy(&both).into_owned()
}

/// Returns the settings that Apache Kafka needs on loopback and Millrace does not.
pub fn extra_settings(brokers: u32) -> Vec<(String, String)> {
    let replicas = brokers.min(3);
    let pairs = [
        (
            "listener.security.protocol.map",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT".to_owned(),
        ),
        ("offsets.topic.replication.factor", replicas.to_string()),
        ("transaction.state.log.replication.factor", replicas.to_string()),
        ("transaction.state.log.min.isr", replicas.min(2).to_string()),
        (
            "share.coordinator.state.topic.replication.factor",
            replicas.to_string(),
        ),
        (
            "share.coordinator.state.topic.min.isr",
            replicas.min(2).to_string(),
        ),
    ];
    pairs.map(|(key, value)| (key.to_owned(), value)).into()
}

/// The id that every cluster of a test is formatted with.
const CLUSTER_ID: &str = "bWlsbHJhY2UtdGVzdC1pZA";

/// Formats a data directory, unless it is formatted already.
pub fn format(jars: &Path, properties: &Path, data: &Path) -> Result<()> {
    if data.join("meta.properties").exists() {
        return Ok(());
    }
    fs::create_dir_all(data)?;
    let mut command = java(jars, "kafka.tools.StorageTool", "256m");
    command.args(["format", "-t", CLUSTER_ID, "-c"]).arg(properties);
    let output = command.output()?;
    ensure!(
        output.status.success(),
        "kafka-storage format: {}",
        combined_output(&output)
    );
    Ok(())
}

/// The command that runs a node.
pub fn node_command(jars: &Path, properties: &Path) -> Command {
    let mut command = java(jars, "kafka.Kafka", "768m");
    command.arg(properties);
    command
}
