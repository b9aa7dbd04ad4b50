//! The programs in `tests/clients`: client libraries in other languages, at the versions pinned there. Their
//! dependencies are downloaded once, into a cache outside the workspace.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::binaries::workspace;
use crate::client_config::ConnectionConfig;
use crate::kafka::cache;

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
            ClientProgram::Python(_) => python().map(drop),
            ClientProgram::Franz => franz().map(drop),
        }
    }

    /// Returns the command that creates a topic, writes to it and reads it back.
    pub fn command(self, client_config: &ConnectionConfig, topic: &str, records: usize) -> Result<Command> {
        let mut command = match self {
            ClientProgram::Python(file) => {
                let mut command = Command::new(python()?);
                command.arg(clients().join("python").join(file));
                command
            }
            ClientProgram::Franz => Command::new(franz()?),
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

fn clients() -> PathBuf {
    workspace().join("tests/clients")
}

/// Python with the libraries of `requirements.txt`.
fn python() -> Result<PathBuf> {
    let (dir, requirements) = (
        cache()?.join("clients"),
        clients().join("python/requirements.txt"),
    );
    let (python, installed) = (dir.join("bin/python3"), dir.join("requirements.txt"));
    let text = std::fs::read(&requirements)?;
    if std::fs::read(&installed).is_ok_and(|installed| installed == text) {
        return Ok(python);
    }
    let mut make = Command::new("python3");
    run(
        make.args(["-m", "venv", "--clear"]).arg(&dir),
        "python3 with venv",
    )?;
    let mut install = Command::new(&python);
    run(
        install
            .args(["-m", "pip", "install", "-q", "-r"])
            .arg(&requirements),
        "pip",
    )?;
    std::fs::write(installed, text)?;
    Ok(python)
}

/// Builds the program in `tests/clients/franz` if needed, and returns its path.
fn franz() -> Result<PathBuf> {
    let program = cache()?.join("franz");
    let mut build = Command::new("go");
    build.current_dir(clients().join("franz"));
    run(build.args(["build", "-o"]).arg(&program).arg("."), "Go")?;
    Ok(program)
}

fn run(command: &mut Command, needed: &str) -> Result<()> {
    let output = command
        .output()
        .with_context(|| format!("{needed} is needed, and is not here"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{needed}: {}", error.trim());
    Ok(())
}
