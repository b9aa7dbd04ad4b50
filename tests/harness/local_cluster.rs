//! Runs `millrace up` in a temporary directory, and other commands from that directory.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::binaries::binary;
use crate::cluster::ports;
use crate::drill_output::{DrillOutput, TIMEOUT};
use crate::process::Process;
use crate::wait;

/// Enough for five controllers and five brokers with `--secure`.
const PORTS: u16 = 25;

/// A `millrace up` process that runs until it is stopped or dropped.
pub struct LocalCluster {
    process: Process,
    dir: tempfile::TempDir,
}

impl LocalCluster {
    /// Starts the cluster with `options` and waits until it serves requests.
    pub fn start(options: &str) -> Result<LocalCluster> {
        let dir = tempfile::tempdir()?;
        let line = format!("up --json --port {} {options}", ports::consecutive(PORTS)?);
        let log = dir.path().join("up.log");
        let process = Process::start(command(dir.path(), &line)?, &log)?;
        wait::until("it serves", TIMEOUT, || {
            let output = std::fs::read_to_string(&log)?;
            ensure!(output.contains("\"bootstrap\""), "{output}");
            Ok(())
        })?;
        Ok(LocalCluster { process, dir })
    }

    /// Returns the brokers' addresses, as `up` has printed them.
    pub fn bootstrap(&self) -> Result<String> {
        let log = std::fs::read_to_string(self.dir().join("up.log"))?;
        let value = log
            .split_once("\"bootstrap\"")
            .and_then(|(_, rest)| rest.split('"').nth(1));
        value.map(str::to_owned).context("up has printed no address")
    }

    /// Returns the working directory.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Runs a `millrace` command line in the working directory.
    pub fn run(&self, line: &str) -> Result<DrillOutput> {
        DrillOutput::from_output(command(self.dir(), line)?.output()?)
    }

    /// Sends Ctrl-C and checks that no node is left, including nodes that a drill restarted.
    pub fn stop(mut self) -> Result<()> {
        let ended = self.process.interrupt(2 * TIMEOUT)?;
        let is_here = |process: &host::Process| {
            process
                .launch_spec()
                .is_some_and(|spec| spec.working_dir.starts_with(self.dir()))
        };
        let left: Vec<_> = host::Process::all().into_iter().filter(is_here).collect();
        ensure!(
            ended.success() && left.is_empty(),
            "{ended}, and left are {left:?}"
        );
        Ok(())
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        // Killing `up` would leak the nodes that a drill restarted.
        if self.process.exit_status().is_none() {
            let _ = self.process.interrupt(2 * TIMEOUT);
        }
    }
}

fn command(dir: &Path, line: &str) -> Result<Command> {
    let mut command = Command::new(binary("millrace")?);
    command.args(line.split_whitespace()).current_dir(dir);
    Ok(command)
}
