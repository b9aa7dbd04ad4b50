//! The settings that `kafka-storage format` and `kafka-configs` leave for the next start in this container. The nodes format their
//! directories themselves.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;

use cli_io::error::CliError;
use serde::{Deserialize, Serialize};

/// The settings of a new cluster.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PendingFormat {
    pub cluster_id: Option<String>,
    /// Entries of `initial.scram.credentials`.
    pub scram_credentials: Vec<String>,
    pub feature_levels: BTreeMap<String, i16>,
    /// Overrides the container's variable at every start.
    pub advertised_listeners: Option<String>,
}

impl PendingFormat {
    /// Returns empty settings outside the development image.
    pub fn load() -> Result<Self, CliError> {
        let Some(path) = path() else {
            return Ok(Self::default());
        };
        match host::read_config_file(&path) {
            Ok(text) => serde_json::from_str(&text).map_err(|_| {
                CliError::Failed(format!("{} is damaged; recreate the container", path.display()))
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(CliError::at_path(&path, &error)),
        }
    }

    /// Replaces the stored settings.
    pub fn store(mut self) -> Result<(), CliError> {
        let path =
            path().ok_or_else(|| CliError::usage(format!("set {VARIABLE} to a file that can be created")))?;
        // A restarted container adds the same ones again.
        self.scram_credentials.sort();
        self.scram_credentials.dedup();
        let text = serde_json::to_vec(&self).expect("strings can be serialised");
        host::publish_private_file(&path, &text).map_err(|error| CliError::at_path(&path, &error))
    }
}

/// The development image sets this variable.
const VARIABLE: &str = "MILLRACE_FORMAT_FILE";

fn path() -> Option<PathBuf> {
    host::env_var(VARIABLE).map(PathBuf::from)
}
