//! `millrace config check`: validates a node's configuration without starting the node.

use std::path::{Path, PathBuf};

use cli_io::config_files::{CONFIG_DIR, is_cluster_dir, local_sources, read_argument};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json};
use config::{
    AuditDestination, BrokerSettings, ConfigError, ControllerSettings, NodeConfig, Role, startup_warnings,
};
use host::PathKind;
use sasl::SaslServer;
use serde_json::json;
use tls::Tls;

/// Checks the file together with this process's variables, as a node would at startup, and opens its key stores and keytabs.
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
    let mut text = read_argument(path)?;
    if let Some(folder) = machine_folder(path) {
        text = text.replace(&format!("{CONFIG_DIR}/"), &format!("{}/", folder.display()));
    }
    let config = NodeConfig::load(Some(&text), &[], local_sources(&host::env_vars())).map_err(from_config)?;
    let mut errors = file_errors(&config).map_err(from_config)?;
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

/// Returns the folder of a file in `hosts/HOST` of `cluster init`. It stands for the machine's `/etc/millrace`.
fn machine_folder(file: &Path) -> Option<PathBuf> {
    let folder = std::path::absolute(file).ok()?.parent()?.to_owned();
    is_cluster_dir(&folder.join("../..")).then_some(folder)
}

/// Validates the settings of the node's role, and returns the problems of the files that they name.
fn file_errors(config: &NodeConfig) -> Result<Vec<String>, Vec<ConfigError>> {
    let (listeners, controller_tls, audit) = match config.role() {
        Role::Broker => {
            let settings = BrokerSettings::from_config(config)?;
            let listeners = settings
                .listeners
                .into_iter()
                .map(|listener| (listener.tls, listener.sasl));
            (Vec::from_iter(listeners), settings.controller_tls, settings.audit)
        }
        Role::Controller => {
            let settings = ControllerSettings::from_config(config)?;
            let listeners = settings
                .listeners
                .into_iter()
                .map(|listener| (listener.tls, listener.sasl));
            (Vec::from_iter(listeners), settings.controller_tls, settings.audit)
        }
    };
    let stores = listeners.iter().flat_map(|(tls, _)| tls).chain(&controller_tls);
    let mut errors = Vec::from_iter(stores.filter_map(|store| Some(Tls::open(store).err()?.to_string())));
    errors.extend(
        listeners
            .iter()
            .filter_map(|(_, sasl)| Some(SaslServer::check_files(sasl.as_ref()?).err()?.to_string())),
    );
    if let Some(AuditDestination::File(path)) = audit.map(|audit| audit.destination)
        && let Some(dir) = Path::new(".").join(path).parent()
        && !matches!(host::path_kind(dir), Ok(PathKind::Directory))
    {
        errors.push(format!("audit.log.file: {} is not a directory", dir.display()));
    }
    Ok(errors)
}
