//! Converts the variables and mounted files of a Kafka container into the configurations of its nodes.

use std::path::{Path, PathBuf};

use clap::Args;
use cli_client::options::parse_key_value;
use cli_io::config_files::{local_sources, read_argument};
use cli_io::error::CliError;
use cli_io::node::load_config;
use cli_io::terminal::eprint;
use config::{
    BrokerSettings, ConfigError, Container, ControllerSettings, ImportStatus, ImportedConfig, InitialTopic,
    Role, import_for_container,
};
use host::{Disk as _, OsDisk};
use ids::properties::render_property;

use super::data_dirs::{self, Mounts};
use super::pending_format::PendingFormat;

/// The images that start from one of these files ignore the variables that name keys.
const REPLACING_FILES: [&str; 2] = [
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];
/// The variables override this file.
const BASE_FILE: &str = "/mnt/shared/config/server.properties";

const ADVERTISED_VARIABLE: &str = "KAFKA_ADVERTISED_LISTENERS";

/// Kafka reads these files only if a command names them.
const UNREAD_FILES: [&str; 4] = [
    "/etc/kafka/server.properties",
    "/etc/kafka/kafka.properties",
    "/opt/kafka/config/server.properties",
    "/opt/kafka/config/kraft/server.properties",
];

/// Options of `container run`.
#[derive(Debug, Default, Args)]
pub struct RunArgs {
    /// A server.properties to use in place of the variables, as `kafka-server-start` does.
    file: Option<PathBuf>,
    /// Override a key of that file.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = parse_key_value, requires = "file")]
    overrides: Vec<(String, String)>,
}

/// What a container runs.
pub struct ContainerPlan {
    /// The text of each node's configuration, with the controller first.
    pub nodes: Vec<(Role, String)>,
    pub broker: Option<BrokerSettings>,
    pub topics: Vec<InitialTopic>,
}

/// Reads and validates the configuration, and prints what differs from Kafka. Changes nothing.
pub fn plan(args: &RunArgs, pending: &PendingFormat) -> Result<ContainerPlan, CliError> {
    let (server_properties, mut env) = read_input(args)?;
    if let Some(listeners) = &pending.advertised_listeners {
        env.retain(|(name, _)| name != ADVERTISED_VARIABLE);
        env.push((ADVERTISED_VARIABLE.to_owned(), listeners.clone()));
    }
    // Testcontainers for .NET ends its list with a comma.
    for (_, listeners) in env.iter_mut().filter(|(name, _)| name.ends_with("_LISTENERS")) {
        listeners.truncate(listeners.trim_end_matches([',', ' ']).len());
    }
    let mounts = Mounts::read();
    let container = Container {
        data_dir: mounts.default_data_dir(),
        exists: &|path| exists(Path::new(path)),
        scram_credentials: &pending.scram_credentials,
    };
    let imported =
        import_for_container(&server_properties, local_sources(&env), &container).map_err(usage_error)?;
    report(&imported)?;

    let mut nodes = imported.files;
    // Like `kafka-storage format --ignore-formatted`, this never changes the ID of existing data.
    if !imported.kafka_dirs.iter().any(|dir| data_dirs::has_data(dir)) {
        for (role, text) in &mut nodes {
            text.insert_str(0, &format_properties(*role, pending));
        }
    }
    let mut broker = None;
    let mut controller_dir = None;
    for (role, text) in &nodes {
        let config = load_config(text, &[]).map_err(CliError::Usage)?;
        match role {
            Role::Broker => broker = Some(BrokerSettings::from_config(&config).map_err(usage_error)?),
            Role::Controller => {
                controller_dir = Some(
                    ControllerSettings::from_config(&config)
                        .map_err(usage_error)?
                        .metadata_dir,
                );
            }
        }
    }
    data_dirs::check(&imported.kafka_dirs, controller_dir.as_deref())?;
    mounts.report(&imported.kafka_dirs);
    Ok(ContainerPlan {
        nodes,
        broker,
        topics: imported.topics,
    })
}

fn format_properties(role: Role, pending: &PendingFormat) -> String {
    let mut text = String::new();
    if let Some(id) = &pending.cluster_id {
        text += &(render_property("cluster.id", id) + "\n");
    }
    if role == Role::Controller && !pending.feature_levels.is_empty() {
        let levels = pending
            .feature_levels
            .iter()
            .map(|(name, level)| format!("{name}={level}"));
        text += &(render_property("initial.feature.levels", &Vec::from_iter(levels).join(",")) + "\n");
    }
    text
}

/// Returns the text of the `server.properties`, which may be empty, and the variables that apply.
fn read_input(args: &RunArgs) -> Result<(String, Vec<(String, String)>), CliError> {
    let mut env = host::env_vars();
    let mounted = REPLACING_FILES
        .into_iter()
        .map(Path::new)
        .find(|path| exists(path));
    let Some(path) = args.file.as_deref().or(mounted) else {
        for path in UNREAD_FILES.into_iter().filter(|path| exists(Path::new(path))) {
            eprint(&format!(
                "warning: {path} is not read; mount it at {BASE_FILE}, or pass it to kafka-server-start"
            ));
        }
        let base = Path::new(BASE_FILE);
        let text = if exists(base) {
            read_argument(base)?
        } else {
            String::new()
        };
        return Ok((text, env));
    };
    let mut text = read_argument(path)?;
    for (key, value) in &args.overrides {
        text += &format!("\n{}", render_property(key, value));
    }
    eprint(&format!(
        "note: the keys are read from {}, not from variables",
        path.display()
    ));
    env.retain(|(name, _)| name.ends_with("CLUSTER_ID") || name == "KAFKA_OPTS");
    Ok((text, env))
}

/// Prints the notes and the keys that Kafka does not have.
fn report(imported: &ImportedConfig) -> Result<(), CliError> {
    for note in &imported.notes {
        eprint(&format!("note: {note}"));
    }
    let with_status = |status| imported.keys.iter().filter(move |key| key.status == status);
    let unknown: Vec<&str> = with_status(ImportStatus::VendorSpecific)
        .map(|key| key.key.as_str())
        .collect();
    if !unknown.is_empty() {
        eprint(&format!(
            "note: these settings have no effect here: {}",
            unknown.join(", ")
        ));
    }
    let mut errors: Vec<String> = with_status(ImportStatus::Unsupported)
        .map(|key| format!("{}: {}", key.key, key.note))
        .collect();
    // An unsupported key usually causes conflicts as well.
    if errors.is_empty() {
        errors.clone_from(&imported.problems);
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(CliError::Usage(errors))
    }
}

/// A path that cannot be examined counts as present, so that reading it reports the error.
fn exists(path: &Path) -> bool {
    OsDisk.exists(path).unwrap_or(true)
}

fn usage_error(errors: Vec<ConfigError>) -> CliError {
    CliError::Usage(errors.iter().map(ToString::to_string).collect())
}
