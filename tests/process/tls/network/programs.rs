//! The programs in `tests/harness/client-programs` that create a topic, write to it and read it back.
#![cfg(feature = "nightly")]

use std::process::Command;

use anyhow::{Result, bail};
use harness::client_config::ConnectionConfig;
use harness::tools::toolchains::{clients, go_program, python};

/// A client program.
#[derive(Clone, Copy, Debug)]
pub enum ClientProgram {
    /// A Python program, by file name.
    Python(&'static str),
    /// franz-go.
    Franz,
}

impl ClientProgram {
    /// Downloads the dependencies and builds the program.
    pub fn prepare(self) -> Result<()> {
        match self {
            ClientProgram::Python(_) => python("requirements").map(drop),
            ClientProgram::Franz => go_program("franz").map(drop),
        }
    }

    /// Returns the command that creates a topic, writes to it and reads it back.
    pub fn command(self, client_config: &ConnectionConfig, topic: &str, records: usize) -> Result<Command> {
        let mut command = match self {
            ClientProgram::Python(file) => {
                let mut command = Command::new(python("requirements")?);
                command.arg(clients().join("python").join(file));
                command
            }
            ClientProgram::Franz => Command::new(go_program("franz")?),
        };
        command.args(client_config.flags());
        command.args([&client_config.bootstrap, topic, &records.to_string()]);
        Ok(command)
    }

    /// Runs the program and returns its output.
    pub fn run(self, client_config: &ConnectionConfig, topic: &str, records: usize) -> Result<String> {
        let output = self.command(client_config, topic, records)?.output()?;
        if !output.status.success() {
            let error = String::from_utf8_lossy(&output.stderr);
            bail!("{}", error.lines().last().unwrap_or("it says nothing"));
        }
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }
}
