//! Options shared by several commands.

use std::path::{Path, PathBuf};

use clap::{Arg, Args, ValueEnum};
use cli_io::address::Address;
use cli_io::config_files::{CONFIG_DIR, MACHINE_CLIENT_FILE, exists, local_sources};
use cli_io::error::{CliError, ClientError};
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::quantity::{Unit, parse_argument};
use config::{ClientSettings, is_env_var_set};
use ids::properties::render_property;
use sasl::SaslClient;
use tls::Tls;

use crate::active_controller;
use crate::client::Client;
use crate::connection_config::ConnectionConfig;
use crate::controller_set::{ClusterIdentity, ControllerQuery};
use crate::quorum::{Quorum, controller_query};

/// The default broker address.
const DEFAULT_BOOTSTRAP: (&str, u16) = ("127.0.0.1", 9092);

/// Prefix of the environment variables that override `--command-config` settings.
const CLIENT_ENV_PREFIX: &str = "MILLRACE_CLIENT_";

/// Options for connecting to the cluster.
#[derive(Debug, Args)]
pub struct BootstrapArgs {
    /// Brokers to contact, as comma-separated HOST:PORT; the first that responds is used. bootstrap.servers in
    /// --command-config overrides the default [default: 127.0.0.1:9092]
    #[arg(
        short,
        long,
        value_name = "HOST:PORT",
        alias = "bootstrap-server",
        env = "MILLRACE_BOOTSTRAP"
    )]
    pub bootstrap: Vec<CommaList<Address>>,
    /// A client.properties file as used by the Kafka tools, for brokers that require TLS or SASL: security.protocol,
    /// ssl.*, sasl.*. A variable such as MILLRACE_CLIENT_SASL_JAAS_CONFIG overrides the matching setting
    #[arg(short = 'F', long, value_name = "FILE", env = "MILLRACE_COMMAND_CONFIG")]
    pub command_config: Option<PathBuf>,
}

impl BootstrapArgs {
    /// Returns the connection configuration.
    ///
    /// # Errors
    /// Lists every problem with the configuration file and the files that it references.
    pub fn conn_config(&self) -> Result<ConnectionConfig, CliError> {
        let environment = host::env_vars();
        let has_variables = environment
            .iter()
            .any(|(name, _)| name.starts_with(CLIENT_ENV_PREFIX));
        let mut file = self.command_config.clone();
        if file.is_none() && self.bootstrap.is_empty() && !has_variables {
            file = machine_client_file()?;
        }
        let mut conn_config = load_client_config(file.as_deref(), &environment)?;
        if !self.bootstrap.is_empty() {
            conn_config.brokers = flatten_lists(&self.bootstrap);
        }
        if conn_config.brokers.is_empty() {
            conn_config.brokers.push(default_bootstrap());
        }
        Ok(conn_config)
    }

    /// Returns a query for these controllers or, if none are given, for those of a bootstrap broker. If brokers were
    /// specified and one responds, only the controllers of its cluster are accepted.
    ///
    /// # Errors
    /// Fails if the addresses cannot be obtained.
    pub async fn controller_query(
        &self,
        conn_config: &ConnectionConfig,
        controllers: Vec<Address>,
    ) -> Result<ControllerQuery, CliError> {
        let mut query = controller_query(conn_config, controllers).await?;
        if query.expected.is_none() && !self.is_default(conn_config) {
            query.expected = ClusterIdentity::from_bootstrap(conn_config).await;
        }
        Ok(query)
    }

    /// Returns true if the user has named no broker. A broker at the default address may belong to any cluster.
    fn is_default(&self, conn_config: &ConnectionConfig) -> bool {
        self.bootstrap.is_empty() && conn_config.brokers == [default_bootstrap()]
    }
}

/// Returns the client configuration that a machine of `cluster init` has for its own cluster.
fn machine_client_file() -> Result<Option<PathBuf>, CliError> {
    let path = Path::new(CONFIG_DIR).join(MACHINE_CLIENT_FILE);
    if !exists(&path) {
        return Ok(None);
    }
    host::read_config_file(&path).map_err(|error| {
        let problem =
            format!("{error}; to reach this machine's cluster, use sudo, a profile or --command-config");
        CliError::invalid_file(&path, problem)
    })?;
    Ok(Some(path))
}

/// Returns the address that is used if the user names no broker.
pub fn default_bootstrap() -> Address {
    let host = DEFAULT_BOOTSTRAP.0.to_owned();
    let port = DEFAULT_BOOTSTRAP.1;
    Address { host, port }
}

/// Connection options for commands that query the controllers.
#[derive(Debug, Args)]
pub struct ControllerArgs {
    /// Connection options.
    #[command(flatten)]
    pub bootstrap: BootstrapArgs,
    /// Controllers to contact, as comma-separated HOST:PORT; by default, their addresses are obtained from a broker.
    #[arg(
        long,
        value_name = "HOST:PORT",
        alias = "bootstrap-controller",
        env = "MILLRACE_CONTROLLERS"
    )]
    pub controllers: Vec<CommaList<Address>>,
}

impl ControllerArgs {
    /// Connects to a node that serves admin requests: a broker, or the active controller if controllers are specified
    /// and no specified broker responds.
    ///
    /// # Errors
    /// Fails if no such node responds.
    pub async fn admin_client(&self) -> Result<Client, CliError> {
        let brokers = self.bootstrap.conn_config()?;
        let controllers = brokers.with_brokers(flatten_lists(&self.controllers));
        if controllers.brokers.is_empty() {
            return Ok(Client::connect(&brokers).await?);
        }
        if self.bootstrap.is_default(&brokers) {
            return active_controller::connect(&controllers).await;
        }
        match Client::connect(&brokers).await {
            Err(ClientError::Unreachable(_)) => active_controller::connect(&controllers).await,
            connected => Ok(connected?),
        }
    }

    /// Returns false if the user has named only controllers. A broker at the default address may then belong to another
    /// cluster.
    pub fn names_brokers(&self, conn_config: &ConnectionConfig) -> bool {
        self.controllers.is_empty() || !self.bootstrap.is_default(conn_config)
    }

    /// Discovers the controllers.
    ///
    /// # Errors
    /// Fails if no controller responds.
    pub async fn quorum(&self) -> Result<Quorum, CliError> {
        self.quorum_with(&self.bootstrap.conn_config()?).await
    }

    /// Discovers the controllers using the given broker connection.
    ///
    /// # Errors
    /// Fails if no controller responds.
    pub async fn quorum_with(&self, conn_config: &ConnectionConfig) -> Result<Quorum, CliError> {
        let query = self.query(conn_config).await?;
        Quorum::new(&query, &query.run().await)
    }

    /// Returns the query for the controllers.
    ///
    /// # Errors
    /// Fails if the addresses cannot be obtained.
    pub async fn query(&self, conn_config: &ConnectionConfig) -> Result<ControllerQuery, CliError> {
        let controllers = flatten_lists(&self.controllers);
        self.bootstrap.controller_query(conn_config, controllers).await
    }
}

/// Makes every option ignore an empty environment variable and accept a negative number as its value.
pub fn with_lenient_options(command: clap::Command) -> clap::Command {
    let option = |option: Arg| {
        let takes_values = option.get_action().takes_values();
        let option = option.allow_negative_numbers(takes_values);
        let is_empty = |name| std::env::var_os(name).is_some() && host::env_var(name).is_none();
        if option.get_env().is_some_and(is_empty) {
            option.env(None)
        } else {
            option
        }
    };
    command.mut_args(option).mut_subcommands(with_lenient_options)
}

/// Parses `orders-3` or `orders:3`. Topic names cannot contain a colon.
///
/// # Errors
/// Returns a message with the expected form.
pub fn parse_partition(text: &str) -> Result<(String, i32), String> {
    let split = text
        .trim()
        .rsplit_once(['-', ':'])
        .filter(|(topic, _)| !topic.is_empty());
    let named = split.and_then(|(topic, index)| Some((topic.to_owned(), index.parse().ok()?)));
    named.ok_or_else(|| format!("invalid partition {text:?}; expected TOPIC-PARTITION, such as orders-3"))
}

/// Loads a client configuration from a file only, or returns plaintext settings without a file.
///
/// # Errors
/// Lists every problem with the file and the files that it references.
pub fn config_from_file(path: Option<&Path>) -> Result<ConnectionConfig, CliError> {
    load_client_config(path, &[])
}

/// Loads a client configuration from a file and environment variables, which suit secrets that are managed elsewhere.
///
/// # Errors
/// Same as [`config_from_file`].
pub fn load_client_config(
    path: Option<&Path>,
    environment: &[(String, String)],
) -> Result<ConnectionConfig, CliError> {
    load_client_config_with(path, &[], environment)
}

/// Like [`load_client_config`], with properties from the command line, which override all others.
///
/// # Errors
/// Same as [`config_from_file`].
pub fn load_client_config_with(
    path: Option<&Path>,
    properties: &[(String, String)],
    environment: &[(String, String)],
) -> Result<ConnectionConfig, CliError> {
    let mut text = String::new();
    let mut sources = Vec::new();
    if let Some(path) = path {
        sources.push(path.display().to_string());
        text = host::read_config_file(path).map_err(|error| CliError::invalid_file(path, error))?;
    }
    for (name, value) in environment {
        if let Some(key) = name.strip_prefix(CLIENT_ENV_PREFIX)
            && is_env_var_set(name, value)
        {
            let key = key.to_ascii_lowercase().replace('_', ".");
            text = format!("{text}\n\n{}", render_property(&key, value));
            sources.push(name.clone());
        }
    }
    for (key, value) in properties {
        text = format!("{text}\n\n{}", render_property(key, value));
    }
    if !properties.is_empty() {
        sources.push("the command line".to_owned());
    }
    parse_client_config(&text, &sources.join(", "))
}

/// Parses the text of a client configuration. Errors start with `sources`.
///
/// # Errors
/// Same as [`config_from_file`].
pub fn parse_client_config(text: &str, sources: &str) -> Result<ConnectionConfig, CliError> {
    let invalid = |lines: Vec<String>| {
        let named = lines.iter().map(|line| format!("{sources}: {line}"));
        CliError::Usage(named.collect())
    };
    let settings = ClientSettings::load(text, local_sources(&host::env_vars()));
    let settings = settings.map_err(|errors| invalid(errors.iter().map(ToString::to_string).collect()))?;
    warn_if_plaintext(text, sources);
    let tls = settings.tls.as_ref().map(Tls::open).transpose();
    let brokers = settings.bootstrap.into_iter();
    Ok(ConnectionConfig {
        brokers: brokers.map(|(host, port)| Address { host, port }).collect(),
        tls: tls.map_err(|error| invalid(vec![error.to_string()]))?,
        sasl: settings.sasl.map(|sasl| SaslClient::open(&sasl, &net::fetcher())),
        ..ConnectionConfig::plaintext(Vec::new())
    })
}

/// Warns once if a client configuration results in plaintext, although it may not be meant to.
pub fn warn_if_plaintext(text: &str, sources: &str) {
    static WARNED: std::sync::Once = std::sync::Once::new();
    if let Some(warning) = config::plaintext_warning(text) {
        WARNED.call_once(|| cli_io::terminal::eprint(&format!("warning: {sources}: {warning}")));
    }
}

/// Acknowledgements required before a record counts as written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Acks {
    /// All in-sync replicas.
    #[value(alias = "-1")]
    All,
    /// The leader only.
    #[value(name = "1")]
    Leader,
    /// No acknowledgement: lost records go unnoticed.
    #[value(name = "0")]
    None,
}

impl Acks {
    /// Returns the `acks` value on the wire.
    pub const fn wire_value(self) -> i16 {
        match self {
            Self::All => -1,
            Self::Leader => 1,
            Self::None => 0,
        }
    }
}

/// Parses a `KEY=VALUE` argument.
///
/// # Errors
/// Returns a message if there is no equals sign.
pub fn parse_key_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or_else(|| format!("{text:?} is not KEY=VALUE"))?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

/// Parses `KEY=VALUE` for a configuration key, and converts a value with a unit to bytes or milliseconds. The broker
/// validates the value.
///
/// # Errors
/// The text has no `=`, or a unit is unknown or ambiguous.
pub fn parse_config_entry(text: &str) -> Result<(String, String), String> {
    let (key, value) = parse_key_value(text)?;
    let unit = Unit::of_key(&key);
    if unit == Unit::None {
        return Ok((key, value));
    }
    let is_plain_number = value.trim().parse::<f64>().is_ok();
    let has_unit = value.starts_with(|ch: char| ch.is_ascii_digit())
        && value.contains(char::is_alphabetic)
        && !is_plain_number;
    match parse_argument(&value, unit) {
        Ok(number) => Ok((key, number.to_string())),
        Err(reason) if has_unit => Err(reason),
        Err(_) => Ok((key, value)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_config_value_is_converted_passed_on_or_rejected() {
        let value = |text: &str| parse_config_entry(text).map(|(_, value)| value);
        assert_eq!(value("retention.ms=1y").unwrap(), "31536000000");
        assert_eq!(
            value("log.cleaner.io.max.bytes.per.second=1.7976931348623157E308").unwrap(),
            "1.7976931348623157E308"
        );
        assert!(value("retention.ms=1M").unwrap_err().contains("1h30m"));
    }
}
