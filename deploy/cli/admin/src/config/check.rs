//! `millrace config check`: validates a node's configuration without starting the node.

use std::path::Path;

use cli_io::config_files::{local_sources, read_argument};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::config::{
    BrokerSettings, ConfigError, ControllerSettings, NodeConfig, Role, TlsSettings, startup_warnings,
};
use serde_json::json;
use tls::Tls;

/// Checks the file together with this process's variables, as a node would at startup, and opens its key stores.
///
/// # Errors
/// Returns a usage error (exit code 2) with one line per problem.
pub fn run(path: &Path, style: Style) -> Result<(), CliError> {
    let invalid = |lines: Vec<String>| {
        CliError::Usage(
            lines
                .iter()
                .map(|line| format!("{}: {line}", path.display()))
                .collect(),
        )
    };
    let from_config = |errors: Vec<ConfigError>| invalid(errors.iter().map(ToString::to_string).collect());
    let text = read_argument(path)?;
    let config = NodeConfig::load(Some(&text), &[], local_sources(&host::env_vars())).map_err(from_config)?;
    let stores = tls_settings(&config).map_err(from_config)?;
    let mut errors: Vec<String> = stores
        .iter()
        .filter_map(|store| Some(Tls::open(store).err()?.to_string()))
        .collect();
    errors.dedup();
    if !errors.is_empty() {
        return Err(invalid(errors));
    }
    let role = config.role().name();
    let id = config.node_id().0;
    let warnings = startup_warnings(&config);
    match style {
        Style::Json => print_json(&json!({ "role": role, "node_id": id, "warnings": warnings })),
        Style::Text => {
            warnings
                .iter()
                .for_each(|warning| eprint(&format!("warning: {warning}")));
            print(&format!(
                "{} is a valid configuration for {role} {id}",
                path.display()
            ));
        }
    }
    Ok(())
}

/// Validates the settings of the node's role, and returns those for TLS.
fn tls_settings(config: &NodeConfig) -> Result<Vec<TlsSettings>, Vec<ConfigError>> {
    Ok(match config.role() {
        Role::Broker => {
            let settings = BrokerSettings::from_config(config)?;
            settings
                .listeners
                .into_iter()
                .filter_map(|listener| listener.tls)
                .chain(settings.controller_tls)
                .collect()
        }
        Role::Controller => {
            let settings = ControllerSettings::from_config(config)?;
            settings
                .listeners
                .into_iter()
                .filter_map(|listener| listener.tls)
                .chain(settings.controller_tls)
                .collect()
        }
    })
}
