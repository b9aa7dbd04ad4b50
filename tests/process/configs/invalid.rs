//! An invalid configuration exits with status 2 and one line that gives the key, the value and what is allowed.
#![cfg(feature = "ci")]

use std::process::{Command, Output};

use harness::binaries::binary;
use harness::cluster::{Cluster, broker, ports};

fn run_broker_with(pairs: &[&str]) -> Output {
    let dir = tempfile::tempdir().unwrap();
    let port = ports::free().unwrap();
    let file = dir.path().join("server.properties");
    let data = dir.path().join("data");
    let text = format!(
        "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=101@127.0.0.1:{}\n\
         listeners=PLAINTEXT://127.0.0.1:{port}\nlog.dirs={}\n",
        ports::free().unwrap(),
        data.display()
    );
    std::fs::write(&file, text).unwrap();
    let mut command = Command::new("timeout");
    command
        .args(["20"])
        .arg(binary("millrace-broker").unwrap())
        .arg("--config")
        .arg(&file);
    for pair in pairs {
        command.args(["--set", pair]);
    }
    let output = command.env_remove("NO_COLOR").output().unwrap();
    assert!(!data.exists(), "something was opened with {pairs:?}");
    let coloured = output.stderr.contains(&b'\x1b');
    assert!(!coloured, "colour codes, and no terminal: {output:?}");
    output
}

/// Asserts that the broker rejects the settings with a line that contains all of `parts`.
fn assert_rejected(pairs: &[&str], parts: &[&str]) {
    let output = run_broker_with(pairs);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(2), "{pairs:?}: {text}");
    // There is one line per key. Other lines may report consequences of the first error.
    let mut lines = text.lines().filter(|line| !line.contains(" WARN "));
    let named = lines
        .clone()
        .any(|line| parts.iter().all(|part| line.contains(part)));
    assert!(named, "no line with {parts:?} in: {text}");
    assert!(lines.all(|line| line.contains('=')), "{pairs:?}: {text}");
}

#[test]
fn invalid_config_exits_with_status_2() {
    assert_rejected(&["num.network.thraeds=3"], &["num.network.thraeds", "3"]);
    assert_rejected(&["log.segment.bytes=many"], &["log.segment.bytes", "many"]);
    assert_rejected(&["log.segment.bytes=-1"], &["log.segment.bytes", "-1"]);
    assert_rejected(&["node.id=-7"], &["node.id", "-7"]);
    assert_rejected(&["process.roles=conductor"], &["process.roles", "conductor"]);
}

#[test]
fn unsupported_policy_key_is_rejected() {
    assert_rejected(
        &["create.topic.policy.class.name=org.Any"],
        &["create.topic.policy.class.name", "org.Any"],
    );
}

#[test]
fn cordoning_an_unknown_log_dir_is_rejected() {
    assert_rejected(&["cordoned.log.dirs=/data"], &["cordoned.log.dirs", "/data"]);
}

#[test]
fn log_dir_of_another_node_is_rejected() {
    let mut cluster = Cluster::builder().start().unwrap();
    cluster.terminate(broker(1)).unwrap();
    let file = cluster.dir().join("node-1.properties");
    let stranger = Command::new("timeout")
        .arg("20")
        .arg(binary("millrace-broker").unwrap())
        .arg("--config")
        .arg(&file)
        .args(["--set", "node.id=2"])
        .output()
        .unwrap();
    assert_eq!(
        stranger.status.code(),
        Some(2),
        "{}",
        String::from_utf8_lossy(&stranger.stderr)
    );
}

#[test]
fn port_in_use_exits_with_a_clear_error() {
    let cluster = Cluster::builder().start().unwrap();
    let listener = format!("listeners=PLAINTEXT://{}", cluster.bootstrap());
    // A key that has no effect puts a warning before the error.
    let output = run_broker_with(&[&listener, "num.replica.alter.log.dirs.threads=3"]);
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(2), "{text}");
    let port = cluster.bootstrap().rsplit(':').next().unwrap().to_owned();
    assert!(text.contains(&port), "{text}");
    assert!(text.contains(" WARN "), "{text}");
}

/// BC-055.
#[test]
fn unusable_listener_addresses_are_rejected() {
    assert_rejected(
        &["advertised.listeners=PLAINTEXT://0.0.0.0:9092"],
        &["advertised.listeners", "0.0.0.0"],
    );
    assert_rejected(
        &["listeners=OUTSIDE://127.0.0.1:0"],
        &["listener.security.protocol.map", "OUTSIDE"],
    );
}
