//! Tests the output of `millrace certificates` and `millrace up --secure` with Apache Kafka's TLS code and tools.
#![cfg(feature = "ci")]

use std::path::Path;
use std::process::Command;

use anyhow::Context as _;
use harness::binaries::binary;
use harness::cluster::ports;
use harness::process::Process;
use harness::tools::kafka;
use harness::{TIMEOUT, apache_kafka, needs, wait};

/// Runs a handshake with the generated files. Returns the peer that each side sees, or the error.
fn handshake(dir: &Path, server: &str, client: &str, host: &str) -> Result<String, String> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tls/Handshake.java");
    let mut java = Command::new("java");
    java.arg("-cp")
        .arg(format!("{}/*", apache_kafka::jars().unwrap().display()))
        .arg(source);
    java.arg(dir.join(server)).arg(dir.join(client)).arg(host);
    let output = java.output().unwrap();
    if output.status.success() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

#[test]
fn kafka_accepts_generated_node_and_client_properties() {
    needs!(Java);
    let dir = tempfile::tempdir().unwrap();
    let mut millrace = Command::new(binary("millrace").unwrap());
    millrace.args(["certificates", "create"]).arg(dir.path());
    millrace.args(["broker-1=broker-1.example", "--client", "orders"]);
    assert!(millrace.output().unwrap().status.success());
    let (node, client) = ("broker-1/tls.properties", "orders/client.properties");

    let seen = handshake(dir.path(), node, client, "broker-1.example").unwrap();
    assert_eq!(seen, "server sees CN=orders\nclient sees CN=broker-1\n");
    let rejected = handshake(dir.path(), node, client, "broker-2.example").unwrap_err();
    assert!(rejected.contains("broker-2.example"), "{rejected}");
}

/// Starts a cluster on ports from `port` up, and returns its JSON output once it is ready.
fn up(dir: &Path, port: u16, more: &[&str]) -> (Process, serde_json::Value) {
    let mut command = Command::new(binary("millrace").unwrap());
    command
        .args(["up", "--json", "--controllers", "1", "--brokers", "1"])
        .args(["--port", &port.to_string(), "--dir"])
        .arg(dir.join("cluster"))
        .args(more);
    let log = dir.join(format!("up{}", more.concat()));
    let process = Process::start(command, &log).unwrap();
    let output = wait::until("it serves", TIMEOUT, || {
        let log = std::fs::read_to_string(&log)?;
        let line = log.lines().find(|line| line.starts_with('{'));
        Ok(serde_json::from_str(line.context(log.clone())?)?)
    });
    (process, output.unwrap())
}

#[test]
fn tls_cluster_serves_kafkas_tools_and_can_return_to_plaintext() {
    needs!(Java);
    let dir = tempfile::tempdir().unwrap();
    let port = ports::consecutive(5).unwrap();
    let at = format!("127.0.0.1:{port}");
    let (mut secure, output) = up(dir.path(), port, &["--secure"]);
    let config = output["command_config"].as_str().unwrap();
    let create = ["--bootstrap-server", &at, "--create", "--topic", "orders"];
    kafka::run(
        "kafka-topics",
        &[&create[..], &["--command-config", config]].concat(),
    )
    .unwrap();
    assert!(secure.terminate(TIMEOUT).unwrap().success());

    let (mut plain, _) = up(dir.path(), port, &[]);
    let topics = kafka::run("kafka-topics", &["--bootstrap-server", &at, "--list"]).unwrap();
    assert_eq!(topics, "orders\n");
    assert!(plain.terminate(TIMEOUT).unwrap().success());
}
