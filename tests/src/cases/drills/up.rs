//! A `millrace up` in a folder of its own, and commands that are typed beside it.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::ran::{Ran, WITHIN};
use crate::binaries::binary;
use crate::cluster::ports;
use crate::process::Process;
use crate::wait;

/// Enough for five controllers and five brokers, protected.
const PORTS: u16 = 25;

/// It runs until it is stopped or dropped.
pub struct Up {
    process: Process,
    folder: tempfile::TempDir,
}

impl Up {
    /// With these options, once it serves.
    pub fn start(options: &str) -> Result<Up> {
        let folder = tempfile::tempdir()?;
        let line = format!("up --json --port {} {options}", ports::row(PORTS)?);
        let log = folder.path().join("up.log");
        let process = Process::start(command(folder.path(), &line)?, &log)?;
        wait::until("it serves", WITHIN, || {
            let said = std::fs::read_to_string(&log)?;
            ensure!(said.contains("\"bootstrap\""), "{said}");
            Ok(())
        })?;
        Ok(Up { process, folder })
    }

    /// Where it was typed.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Types a line there.
    pub fn run(&self, line: &str) -> Result<Ran> {
        Ran::of(command(self.folder(), line)?.output()?)
    }

    /// Ctrl-C, after which no node is left, whoever has begun it.
    pub fn stop(mut self) -> Result<()> {
        let ended = self.process.interrupt(2 * WITHIN)?;
        let is_here = |process: &host::Process| {
            process
                .launch_spec()
                .is_some_and(|it| it.working_dir.starts_with(self.folder()))
        };
        let left: Vec<_> = host::Process::all().into_iter().filter(is_here).collect();
        ensure!(
            ended.success() && left.is_empty(),
            "{ended}, and left are {left:?}"
        );
        Ok(())
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        // What a drill has begun again does not end with a command that is killed.
        if self.process.ended().is_none() {
            let _ = self.process.interrupt(2 * WITHIN);
        }
    }
}

fn command(folder: &Path, line: &str) -> Result<Command> {
    let mut command = Command::new(binary("millrace")?);
    command.args(line.split_whitespace()).current_dir(folder);
    Ok(command)
}
