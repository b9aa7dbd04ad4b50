//! Runs `millrace` against a cluster, and checks its exit code and output.

use std::process::Command;

use anyhow::{Result, ensure};

use crate::cluster::Cluster;
use crate::{TIMEOUT, clients, wait};

/// Runs `millrace` with the addresses of all nodes of a cluster.
#[derive(Clone)]
pub struct Cli {
    bootstrap: String,
    controllers: String,
}

impl Cli {
    /// Creates a runner for `cluster`.
    pub fn for_cluster(cluster: &Cluster) -> Result<Cli> {
        let controllers = cluster.controllers().into_iter().map(|id| cluster.address(id));
        Ok(Cli {
            bootstrap: cluster.bootstrap(),
            controllers: controllers.collect::<Result<Vec<_>>>()?.join(","),
        })
    }

    /// Returns the command without running it.
    pub fn command(&self, line: &str) -> Result<Command> {
        let mut command = clients::millrace_command(&self.bootstrap, line)?;
        command.env("MILLRACE_CONTROLLERS", &self.controllers);
        Ok(command)
    }

    /// Runs a command and returns its stdout and stderr. It must exit with `code` and print each of `parts`.
    pub fn expect_exit(&self, line: &str, code: i32, parts: &[&str]) -> Result<String> {
        let output = self.command(line)?.output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        let missing: Vec<_> = parts.iter().filter(|part| !text.contains(*part)).collect();
        ensure!(
            output.status.code() == Some(code) && missing.is_empty(),
            "`millrace {line}`, {}, without {missing:?}:\n{text}",
            output.status
        );
        Ok(text)
    }

    /// Runs a command that must succeed and returns its output.
    pub fn run(&self, line: &str) -> Result<String> {
        self.expect_exit(line, 0, &[])
    }

    /// Repeats a command until it succeeds and prints `part`.
    pub fn wait_for_output(&self, line: &str, part: &str) -> Result<String> {
        wait::until(line, TIMEOUT, || self.expect_exit(line, 0, &[part]))
    }

    /// Runs a command with `--json` and parses its output.
    pub fn json(&self, line: &str) -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(&clients::run(
            self.command(&format!("{line} --json"))?,
            &[],
        )?)?)
    }
}
