//! The example configuration files work unchanged, apart from the ports.
#![cfg(feature = "ci")]

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use harness::binaries::{binary, workspace};
use harness::cluster::ports;
use harness::process::Process;
use harness::wait;

const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a node from its example file under `dir`. The broker uses `port` and the controller `port + 1`.
fn start(role: &str, dir: &Path, port: u16) -> Process {
    let example = workspace().join(format!("deploy/examples/{role}.properties"));
    let text = std::fs::read_to_string(example).unwrap();
    let text = text
        .replace("9093", &(port + 1).to_string())
        .replace("9092", &port.to_string());
    let file = dir.join(format!("{role}.properties"));
    std::fs::write(&file, text).unwrap();
    let mut command = Command::new(binary(&format!("millrace-{role}")).unwrap());
    command.arg("--config").arg(file).current_dir(dir);
    Process::start(command, &dir.join(format!("{role}.log"))).unwrap()
}

#[test]
fn example_configs_form_a_working_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let port = ports::consecutive(2).unwrap();
    let mut controller = start("controller", dir.path(), port);
    let mut broker = start("broker", dir.path(), port);
    let bootstrap = format!("127.0.0.1:{port}");
    let millrace = |line: &str| {
        let mut shell = Command::new("sh");
        let program = binary("millrace").unwrap().display().to_string();
        shell.args(["-c", &line.replace("millrace", &program)]);
        shell.env("MILLRACE_BOOTSTRAP", &bootstrap).output().unwrap()
    };
    wait::until("both serve", STARTUP_TIMEOUT, || {
        let status = millrace("millrace status --check");
        ensure!(status.status.success(), "{status:?}");
        Ok(())
    })
    .unwrap();

    let written = millrace("millrace topic create orders && echo one | millrace produce orders");
    assert!(written.status.success(), "{written:?}");
    let read = millrace("millrace consume orders --from-beginning --exit-at-end");
    assert_eq!(String::from_utf8_lossy(&read.stdout), "one\n", "{read:?}");
    assert!(broker.terminate(STARTUP_TIMEOUT).unwrap().success());
    assert!(controller.terminate(STARTUP_TIMEOUT).unwrap().success());
    let data = dir.path().join("millrace-data");
    assert!(data.join("broker").is_dir() && data.join("controller").is_dir());
}
