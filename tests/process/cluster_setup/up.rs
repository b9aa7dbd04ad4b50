//! `millrace up` with real nodes, for behavior that stub nodes cannot show.
#![cfg(feature = "ci")]

use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Context as _, ensure};
use harness::binaries::binary;
use harness::cluster::ports;
use harness::process::{Process, stats};
use harness::{TIMEOUT, wait};

/// Starts one controller and two brokers in `dir`, on ports from `port` up, logging to `name`.
fn up(dir: &Path, port: u16, name: &str) -> Process {
    up_with(dir, port, name, "--controllers 1 --brokers 2")
}

fn up_with(dir: &Path, port: u16, name: &str, nodes: &str) -> Process {
    let mut command = Command::new(binary("millrace").unwrap());
    command
        .args(["up", "--json"])
        .args(nodes.split(' '))
        .args(["--port", &port.to_string(), "--dir"])
        .arg(dir.join("cluster"))
        .args(["--set", "broker.session.timeout.ms=4000"]);
    Process::start(command, &dir.join(name)).unwrap()
}

/// The process ids of the nodes, once they serve.
fn wait_until_serving(dir: &Path, name: &str) -> Vec<u32> {
    wait::until("it serves", TIMEOUT, || {
        let log = std::fs::read_to_string(dir.join(name))?;
        let line = log
            .lines()
            .find(|line| line.starts_with('{'))
            .context(log.clone())?;
        let output: serde_json::Value = serde_json::from_str(line)?;
        let pids = output["pids"].as_object().context("process ids")?;
        let pids: Option<Vec<u32>> = pids.values().map(|pid| pid.as_u64()?.try_into().ok()).collect();
        pids.context("numbers")
    })
    .unwrap()
}

fn shell(port: u16, line: &str) -> Output {
    let program = binary("millrace").unwrap().display().to_string();
    let mut command = Command::new("sh");
    command.args(["-c", &line.replace("millrace", &program)]);
    command
        .env("MILLRACE_BOOTSTRAP", format!("127.0.0.1:{port}"))
        .output()
        .unwrap()
}

/// Regression: the controllers exited at once, and the brokers held their ports and directories for five minutes while
/// waiting for shutdown approval.
#[test]
fn brokers_shut_down_gracefully_soon_after_millrace_up_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let port = ports::consecutive(6).unwrap();
    let mut first = up(dir.path(), port, "first");
    let nodes = wait_until_serving(dir.path(), "first");
    let written = shell(
        port,
        "millrace topic create orders --replication-factor 2 && seq 100 | millrace produce orders",
    );
    assert!(written.status.success(), "{written:?}");

    first.kill().unwrap();
    wait::until("no node runs", TIMEOUT, || {
        let left: Vec<u32> = nodes.iter().copied().filter(|pid| stats(*pid).is_ok()).collect();
        ensure!(left.is_empty(), "{left:?}");
        Ok(())
    })
    .unwrap();

    for broker in ["broker-1", "broker-2"] {
        let node = dir.path().join("cluster").join(broker);
        let log = std::fs::read_to_string(node.join("node.log")).unwrap();
        // The controller is signaled at the same time and may still approve a shutdown.
        let causes = ["NoControllerAnswers", "Released"];
        let has_cause = causes
            .iter()
            .any(|cause| log.contains(&format!("cause={cause} ")));
        assert!(has_cause, "{log}");
        assert!(node.join("data/.kafka_cleanshutdown").exists(), "{log}");
    }
    let mut second = up(dir.path(), port, "second");
    wait_until_serving(dir.path(), "second");
    let read = shell(
        port,
        "millrace consume orders --from-beginning --exit-at-end | wc -l",
    );
    assert_eq!(String::from_utf8_lossy(&read.stdout), "100\n", "{read:?}");
    assert!(second.terminate(TIMEOUT).unwrap().success());
}

#[test]
fn the_same_data_is_started_with_more_and_with_fewer_nodes() {
    let (dir, port) = (tempfile::tempdir().unwrap(), ports::consecutive(16).unwrap());
    let operator = dir.path().join("cluster/certificates/operator/client.properties");
    let steps = [
        (
            1,
            1,
            "millrace topic create orders --partitions 4 && seq 100 | millrace produce orders",
        ),
        (3, 2, "millrace partition balance --execute"),
        (5, 2, "millrace broker drain 2"),
        (3, 1, "true"),
        (1, 1, "true"),
        (3, 1, "true"),
    ];
    for (turn, (controllers, brokers, line)) in steps.into_iter().enumerate() {
        let (name, nodes) = (
            turn.to_string(),
            format!("--secure --controllers {controllers} --brokers {brokers}"),
        );
        let mut cluster = up_with(dir.path(), port, &name, &nodes);
        assert_eq!(wait_until_serving(dir.path(), &name).len(), controllers + brokers);
        let run = |line: &str| {
            let done = shell(
                port,
                &format!("export MILLRACE_COMMAND_CONFIG={}; {line}", operator.display()),
            );
            ensure!(done.status.success(), "{done:?}");
            Ok(String::from_utf8(done.stdout)?)
        };
        let status = wait::until("all is well", TIMEOUT, || run("millrace status --check --json")).unwrap();
        let status: serde_json::Value = status.parse().unwrap();
        assert_eq!(
            status["quorum"]["controllers"].as_array().unwrap().len(),
            controllers
        );
        run(line).unwrap();
        assert_eq!(
            run("millrace consume orders --from-beginning --exit-at-end | wc -l").unwrap(),
            "100\n"
        );
        assert!(cluster.terminate(TIMEOUT).unwrap().success());
    }
}

#[test]
fn the_schema_registry_keeps_its_port_from_one_start_to_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let port = ports::consecutive(4).unwrap();
    let [first, second] = ["first", "second"].map(|name| {
        let mut up = up_with(dir.path(), port, name, "--controllers 1 --brokers 1");
        wait_until_serving(dir.path(), name);
        up.terminate(TIMEOUT).unwrap();
        let log = std::fs::read_to_string(dir.path().join(name)).unwrap();
        let summary = log.lines().find(|line| line.starts_with('{')).unwrap();
        serde_json::from_str::<serde_json::Value>(summary).unwrap()["schema_registry"].take()
    });
    assert!(first.is_string());
    assert_eq!(first, second);
}
