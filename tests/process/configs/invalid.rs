//! An invalid configuration exits with status 2 and one line that gives the key, the value and what is allowed.
#![cfg(feature = "ci")]

use std::net::TcpListener;
use std::process::Command;

use harness::binaries::binary;
use harness::cluster::{launch, ports};

/// Runs a broker that must exit with status 2 and create nothing, and returns its standard error.
fn rejection(pairs: &[&str]) -> String {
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
    let text = launch::startup_failure(command.env_remove("NO_COLOR")).unwrap();
    assert!(!data.exists(), "something was opened with {pairs:?}");
    assert!(!text.contains('\x1b'), "colour codes, and no terminal: {text}");
    text
}

/// Asserts that the broker rejects the settings with a line that contains all of `parts`.
fn assert_rejected(pairs: &[&str], parts: &[&str]) {
    let text = rejection(pairs);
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
    for pair in [
        "num.network.thraeds=3",
        "log.segment.bytes=many",
        "log.segment.bytes=-1",
        "node.id=-7",
        "process.roles=conductor",
        "create.topic.policy.class.name=org.Any",
        "cordoned.log.dirs=/data",
    ] {
        let (key, value) = pair.split_once('=').unwrap();
        assert_rejected(&[pair], &[key, value]);
    }
}

#[test]
fn invalid_config_prints_one_line_per_error_and_creates_nothing() {
    let text = rejection(&["nodde.id=1", "num.partitions=many"]);

    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 2, "{text}");
    assert!(lines[0].starts_with("nodde.id=1: unknown key"), "{text}");
    assert!(lines[1].starts_with("num.partitions=many: wrong type"), "{text}");
}

#[test]
fn port_in_use_is_reported_and_nothing_is_created() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let listener = format!("listeners=PLAINTEXT://{}", taken.local_addr().unwrap());

    let text = rejection(&[&listener]);

    assert!(text.starts_with(&listener), "{text}");
    assert!(text.contains("cannot be bound"), "{text}");
    assert!(text.contains("another process listens there: stop it"), "{text}");

    // A key that has no effect puts a warning before the error.
    let text = rejection(&[&listener, "num.replica.alter.log.dirs.threads=3"]);
    assert!(text.contains(" WARN ") && text.contains(&listener), "{text}");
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
