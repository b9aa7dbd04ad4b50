//! Reads configuration files, and the files that they name.

use std::path::Path;

use config::ConfigSources;
use host::PathKind;

use crate::error::CliError;

/// The directory in which the package's units expect the files.
pub const CONFIG_DIR: &str = "/etc/millrace";
/// The file there with which a machine of `cluster init` connects to its cluster.
pub const MACHINE_CLIENT_FILE: &str = "backup.properties";
/// The file that marks the directory of `cluster init`.
pub const TOPOLOGY_FILE: &str = "topology.properties";

/// Returns true if a path is known to exist.
pub fn exists(path: &Path) -> bool {
    host::path_kind(path).is_ok_and(|kind| kind != PathKind::Missing)
}

/// Returns true if `cluster init` has written this directory.
pub fn is_cluster_dir(path: &Path) -> bool {
    exists(&path.join(TOPOLOGY_FILE))
}

/// Returns the sources for config providers and JAAS files: this machine's files, and the variables in `env`.
pub fn local_sources(env: &[(String, String)]) -> ConfigSources<'_> {
    ConfigSources {
        env,
        read_file: &read_file,
    }
}

/// Reads a text file that the command line names.
///
/// # Errors
/// Returns a usage error (exit code 2) that names the file.
pub fn read_argument(path: &Path) -> Result<String, CliError> {
    read_file(path).map_err(|error| CliError::invalid_file(path, error))
}

fn read_file(path: &Path) -> Result<String, String> {
    host::read_config_file(path).map_err(|error| error.to_string())
}
