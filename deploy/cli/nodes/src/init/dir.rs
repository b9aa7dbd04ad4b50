//! The directory that `cluster init` writes.
//!
//! ```text
//! DIR/
//!   topology.properties     the cluster ID and the machines
//!   brokers.properties, controllers.properties      the settings that all nodes of a role share
//!   installed, catching-up  lists of nodes, from `cluster apply`
//!   monitoring/             the files for Prometheus and Grafana
//!   removed/HOST/           the folder of a removed machine, until `cluster apply` has stopped it
//!   certificates/           as from `millrace certificates`: the CA, every node, and the operator
//!   hosts/HOST/             the machine's /etc/millrace
//!     broker.properties, controller.properties, backup.properties, environment
//!     tls/broker/, tls/controller/      copies of the nodes' stores
//! ```
//!
//! A run creates what is missing and updates the copies. In a node's configuration file, which is the operator's, it
//! changes only the shared settings, and the principals of added and removed machines.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use cli_io::config_files::TOPOLOGY_FILE;
use cli_io::error::CliError;
use config::Role;
use host::{Disk as _, OsDisk};

use super::topology::Topology;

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
    pub changed: BTreeMap<PathBuf, String>,
}

impl ClusterDir {
    /// Names a directory, which need not exist.
    pub fn new(path: &Path, mode: Mode) -> Result<Self, CliError> {
        let path = std::path::absolute(path).map_err(|error| CliError::io("DIR", &error))?;
        Ok(Self {
            path: path.components().collect(),
            mode,
            changed: BTreeMap::new(),
        })
    }

    /// Returns the file with the settings for all nodes of a role.
    pub fn shared_file(&self, role: Role) -> PathBuf {
        self.path.join(format!("{}s.properties", role.name()))
    }

    /// Returns the folder of a removed machine.
    pub fn removed(&self, host: &str) -> PathBuf {
        self.path.join("removed").join(host)
    }

    /// Returns the text of a file, in a dry run as it would be.
    pub fn read(&self, path: &Path) -> Result<Option<String>, CliError> {
        if let Some(text) = self.changed.get(path) {
            return Ok(Some(text.clone()));
        }
        match host::read_config_file(path) {
            Ok(text) => Ok(Some(text)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(CliError::at_path(path, &error)),
        }
    }

    /// Renames a folder if it exists, in place of any other.
    pub fn move_folder(&self, from: &Path, to: &Path) -> Result<(), CliError> {
        let rename = || {
            if self.mode == Mode::DryRun || !OsDisk.exists(from)? {
                return Ok(());
            }
            if OsDisk.exists(to)? {
                OsDisk.remove_dir_all(to)?;
            }
            OsDisk.create_dir_all(to.parent().expect("every folder is in the directory"))?;
            OsDisk.rename(from, to)
        };
        rename().map_err(|error| CliError::at_path(from, &error))
    }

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
        if let Some(text) = self.read(&path)? {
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
        if let Some(existing) = self.read(path)? {
            return Ok(existing);
        }
        self.update(path, &text)?;
        Ok(text)
    }

    /// Makes `to` a copy of `from`. In a dry run, `from` may be missing.
    pub fn copy(&mut self, from: &Path, to: &Path) -> Result<(), CliError> {
        match self.read(from)? {
            Some(text) => self.update(to, &text),
            None if self.mode == Mode::DryRun => {
                self.changed.insert(to.to_owned(), String::new());
                Ok(())
            }
            None => Err(CliError::at_path(from, &ErrorKind::NotFound.into())),
        }
    }

    /// Writes a file unless it has this text.
    pub fn update(&mut self, path: &Path, text: &str) -> Result<(), CliError> {
        if self.read(path)?.as_deref() == Some(text) {
            return Ok(());
        }
        self.changed.insert(path.to_owned(), text.to_owned());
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
