//! Reads configuration files, and the files that they name.

use std::path::Path;

use config::ConfigSources;

use crate::error::CliError;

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
