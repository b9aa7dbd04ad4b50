//! Opens the object store that a broker's configuration names.

use std::path::PathBuf;

use clap::Args;
use cli_io::error::CliError;
use cli_io::node::load_config;
use config::{NodeConfig, ObjectStoreSettings, StoreLocation, keys};
use object_store_client::Store;

/// Adds the keys that every node needs to the text of a file that lacks them, so that the store's keys alone are enough.
pub(super) fn with_node_keys(text: &str) -> String {
    let has_key = |key: &str| text.lines().any(|line| line.trim_start().starts_with(key));
    // The empty line ends a last line that is continued with a backslash.
    let mut completed = format!("{text}\n\n");
    if !has_key("process.roles") {
        completed.push_str("process.roles=broker\n");
    }
    if !has_key("node.id") && !has_key("broker.id") {
        completed.push_str("node.id=0\n");
    }
    completed
}

/// The option that names the store of a cluster.
#[derive(Debug, Args)]
pub struct StoreConfigArgs {
    /// A broker's configuration file, whose object.store.* keys name the store. MILLRACE_CONF_* variables override it.
    #[arg(long, value_name = "FILE")]
    pub store_config: Option<PathBuf>,
}

impl StoreConfigArgs {
    /// Opens the store.
    ///
    /// # Errors
    /// Exit code 2 if the file is unreadable, or the store's keys are missing or invalid.
    pub fn open(&self) -> Result<Store, CliError> {
        let text = match &self.store_config {
            Some(path) => host::read_config_file(path)
                .map_err(|error| CliError::usage(format!("--store-config {}: {error}", path.display())))?,
            None => String::new(),
        };
        let config = load_config(&with_node_keys(&text), &[]).map_err(CliError::Usage)?;
        Ok(open_store(&config, "pass a broker's file with --store-config")?.0)
    }
}

/// Opens the object store of a broker's configuration.
///
/// # Errors
/// Fails if the store's keys are invalid, or with `next_step` if they are missing.
pub fn open_store(config: &NodeConfig, next_step: &str) -> Result<(Store, StoreLocation), CliError> {
    if config.get(keys::OBJECT_STORE_URL).is_none() {
        return Err(CliError::usage(format!(
            "no object store is configured; {next_step}"
        )));
    }
    let settings = ObjectStoreSettings::from_config(config)
        .map_err(|errors| CliError::Usage(errors.iter().map(ToString::to_string).collect()))?;
    let store = Store::open(&settings.location).map_err(|error| CliError::usage(error.message))?;
    Ok((store, settings.location))
}
