//! Gives the configuration layer access to the files that a configuration names.

use std::path::Path;

use metadata::config::ConfigSources;

/// Returns the sources for config providers and JAAS files: this machine's files, and the variables in `env`.
pub fn local_sources(env: &[(String, String)]) -> ConfigSources<'_> {
    ConfigSources {
        env,
        read_file: &read_file,
    }
}

fn read_file(path: &Path) -> Result<String, String> {
    host::read_config_file(path).map_err(|error| error.to_string())
}
