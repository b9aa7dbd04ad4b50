//! A `millrace up` in a folder of its own, and commands that are typed beside it.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::output::{DrillOutput, TIMEOUT};
use crate::binaries::binary;
use crate::cluster::ports;
use crate::process::Process;
use crate::wait;

/// Enough for five controllers and five brokers, protected.
const PORTS: u16 = 25;

/// It runs until it is stopped or dropped.
pub struct LocalCluster {
    process: Process,
    dir: tempfile::TempDir,
}

impl LocalCluster {
    /// With these options, once it serves.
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

    /// Where it was typed.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Types a line there.
    pub fn run(&self, line: &str) -> Result<DrillOutput> {
        DrillOutput::from_output(command(self.dir(), line)?.output()?)
    }

    /// Ctrl-C, after which no node is left, whoever has begun it.
    pub fn stop(mut self) -> Result<()> {
        let ended = self.process.interrupt(2 * TIMEOUT)?;
        let is_here = |process: &host::Process| {
            process
                .launch_spec()
                .is_some_and(|it| it.working_dir.starts_with(self.dir()))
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
        // What a drill has begun again does not end with a command that is killed.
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
