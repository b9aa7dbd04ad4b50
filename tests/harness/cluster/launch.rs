//! A node's settings and the command that runs it, for clusters and for tests of single nodes.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};

use super::{NodeId, Role, store_guard};

/// A node's configuration.
#[derive(Clone)]
pub struct NodeSettings {
    role: Role,
    /// Keys and their values. The last value of a key counts.
    pub(super) pairs: Vec<(String, String)>,
}

impl NodeSettings {
    /// Returns the settings that every node needs, with one listener on loopback. Creates nothing on disk.
    pub fn new(id: NodeId, voters: &str, port: u16, directories: &[PathBuf]) -> NodeSettings {
        let role = id.role();
        let log_dirs: Vec<String> = directories.iter().map(|dir| dir.display().to_string()).collect();
        let mut settings = NodeSettings {
            role,
            pairs: Vec::new(),
        };
        settings.set("process.roles", role.name());
        settings.set("node.id", &id.to_string());
        settings.set("controller.quorum.voters", voters);
        settings.set("listeners", &format!("{}://127.0.0.1:{port}", role.listener()));
        settings.set("log.dirs", &log_dirs.join(","));
        if role == Role::Controller {
            settings.set("controller.listener.names", role.listener());
        }
        settings
    }

    /// Sets a key.
    pub fn set(&mut self, key: &str, value: &str) {
        self.pairs.push((key.to_owned(), value.to_owned()));
    }

    /// Adds settings of the form `KEY=VALUE`.
    pub fn with(mut self, pairs: &[impl AsRef<str>]) -> NodeSettings {
        for pair in pairs {
            let (key, value) = pair.as_ref().split_once('=').expect("tests write KEY=VALUE");
            self.set(key, value);
        }
        self
    }

    /// Returns the text of a properties file.
    pub(super) fn properties(&self) -> String {
        let lines = self.pairs.iter().map(|(key, value)| format!("{key}={value}\n"));
        lines.collect()
    }

    /// Returns the command that runs the node with these settings as arguments. `launcher` is a wrapper command, or empty.
    pub fn command(&self, launcher: &[String]) -> Result<Command> {
        let mut command = Command::new(crate::binaries::binary(&self.role.binary())?);
        for (key, value) in &self.pairs {
            command.args(["--set", &format!("{key}={value}")]);
        }
        let mut command = with_launcher(launcher, command);
        set_environment(&mut command, &self.properties())?;
        Ok(command)
    }
}

/// Runs a node that must refuse to start with exit code 2, and returns its standard error.
pub fn startup_failure(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    let text = String::from_utf8(output.stderr)?;
    ensure!(output.status.code() == Some(2), "{}: {text}", output.status);
    Ok(text)
}

/// Sets the environment of a node with these properties.
pub(super) fn set_environment(command: &mut Command, properties: &str) -> Result<()> {
    store_guard::confine(command, properties)?;
    command.env("NO_COLOR", "1").env("RUST_BACKTRACE", "1");
    Ok(())
}

/// Wraps `command` in the launcher, if there is one.
pub(super) fn with_launcher(launcher: &[String], command: Command) -> Command {
    let Some((program, arguments)) = launcher.split_first() else {
        return command;
    };
    let mut wrapped = Command::new(program);
    wrapped.args(arguments);
    wrapped.arg(command.get_program()).args(command.get_args());
    wrapped
}
