//! The directory that `cluster init` writes.
//!
//! ```text
//! DIR/
//!   topology.properties     the cluster ID and the machines
//!   certificates/           as from `millrace certificates`: the CA, every node, and the operator
//!   hosts/HOST/             the machine's /etc/millrace
//!     broker.properties, controller.properties, backup.properties
//!     tls/broker/, tls/controller/      copies of the nodes' stores
//! ```
//!
//! A run creates what is missing and updates the copies. It never changes a configuration file, which is the operator's.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use cli_io::error::CliError;
use host::{Disk as _, OsDisk};

use super::topology::Topology;

const TOPOLOGY_FILE: &str = "topology.properties";

/// Whether files are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Write,
    DryRun,
}

/// The directory, and the files that this run has changed in it.
pub struct ClusterDir {
    /// An absolute path.
    pub path: PathBuf,
    pub mode: Mode,
    pub changed: Vec<PathBuf>,
}

impl ClusterDir {
    /// Returns the directory of the CA and the certificates.
    pub fn certificates(&self) -> PathBuf {
        self.path.join("certificates")
    }

    /// Returns the directory with a folder for each machine.
    pub fn hosts(&self) -> PathBuf {
        self.path.join("hosts")
    }

    /// Returns the machines of an earlier run, or `None` if the directory is missing or empty.
    pub fn load_topology(&self) -> Result<Option<Topology>, CliError> {
        let path = self.path.join(TOPOLOGY_FILE);
        if let Some(text) = read(&path)? {
            let invalid = |reason| CliError::invalid_file(&path, reason);
            return Topology::parse(&text).map(Some).map_err(invalid);
        }
        let entries = match OsDisk.list(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(|error| CliError::at_path(&self.path, &error))?,
        };
        if entries.is_empty() {
            return Ok(None);
        }
        Err(CliError::usage(format!(
            "{} is not empty, and has no {TOPOLOGY_FILE}; choose a new directory",
            self.path.display()
        )))
    }

    /// Stores the machines.
    pub fn save_topology(&mut self, topology: &Topology) -> Result<(), CliError> {
        self.update(&self.path.join(TOPOLOGY_FILE), &topology.render())
    }

    /// Writes a file unless it exists. Returns its contents.
    pub fn create(&mut self, path: &Path, text: String) -> Result<String, CliError> {
        if let Some(existing) = read(path)? {
            return Ok(existing);
        }
        self.update(path, &text)?;
        Ok(text)
    }

    /// Makes `to` a copy of `from`. In a dry run, `from` may be missing.
    pub fn copy(&mut self, from: &Path, to: &Path) -> Result<(), CliError> {
        match read(from)? {
            Some(text) => self.update(to, &text),
            None if self.mode == Mode::DryRun => {
                self.changed.push(to.to_owned());
                Ok(())
            }
            None => Err(CliError::at_path(from, &ErrorKind::NotFound.into())),
        }
    }

    fn update(&mut self, path: &Path, text: &str) -> Result<(), CliError> {
        if read(path)?.as_deref() == Some(text) {
            return Ok(());
        }
        self.changed.push(path.to_owned());
        if self.mode == Mode::DryRun {
            return Ok(());
        }
        let parent = path.parent().expect("every file is in the directory");
        OsDisk
            .create_dir_all(parent)
            .map_err(|error| CliError::at_path(parent, &error))?;
        host::replace_private_file(path, text.as_bytes()).map_err(|error| CliError::at_path(path, &error))
    }
}

fn read(path: &Path) -> Result<Option<String>, CliError> {
    match host::read_config_file(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(CliError::at_path(path, &error)),
    }
}
