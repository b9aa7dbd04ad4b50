//! The properties of a console client, or of its reader or formatter, from a file and the command line.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use std::str::FromStr;

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::load_client_config_with;
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use ids::properties::parse_properties;

use crate::tools::connection::Connection;

/// The keys that [`ConnectionConfig`] reads or rejects.
const CONNECTION_PREFIXES: [&str; 5] = ["bootstrap.", "config.providers", "sasl.", "security.", "ssl."];

/// The properties that have not been used yet.
pub struct Properties(BTreeMap<String, String>);

impl Properties {
    /// Reads the file, and lets `overrides` replace its values.
    pub fn load(path: Option<&Path>, overrides: &[(String, String)]) -> Result<Self, CliError> {
        let mut values = BTreeMap::new();
        if let Some(path) = path {
            let pairs = parse_properties(&read_argument(path)?);
            values.extend(pairs.map_err(|error| CliError::invalid_file(path, error))?);
        }
        values.extend(overrides.iter().cloned());
        Ok(Self(values))
    }

    /// Returns the connection of a client, and its other properties.
    pub fn for_client(
        connection: &Connection,
        overrides: &[(String, String)],
        default_client_id: &'static str,
    ) -> Result<(ConnectionConfig, Self), CliError> {
        let path = connection.command_config.as_deref();
        let mut properties = Self::load(path, overrides)?;
        properties
            .0
            .retain(|key, _| !CONNECTION_PREFIXES.iter().any(|prefix| key.starts_with(prefix)));
        let config = ConnectionConfig {
            brokers: connection.bootstrap_server.0.clone(),
            client_id: properties
                .take("client.id")
                .map_or(default_client_id, |id| id.leak()),
            ..load_client_config_with(path, overrides, &host::env_vars())?
        };
        if i16::try_from(config.client_id.len()).is_err() {
            return Err(CliError::usage("client.id is longer than 32,767 bytes"));
        }
        Ok((config, properties))
    }

    /// Returns a value exactly as it was given, because it may be a separator.
    pub fn take(&mut self, key: &str) -> Option<String> {
        self.0.remove(key)
    }

    /// Returns a number, a boolean or a keyword, in any case.
    pub fn parse<T: FromStr<Err: Display>>(&mut self, key: &str) -> Result<Option<T>, CliError> {
        let parsed = self
            .take(key)
            .map(|text| text.trim().to_ascii_lowercase().parse());
        parsed
            .transpose()
            .map_err(|error| CliError::usage(format!("{key}: {error}")))
    }

    /// Returns a boolean that is false by default.
    pub fn flag(&mut self, key: &str) -> Result<bool, CliError> {
        Ok(self.parse(key)?.unwrap_or(false))
    }

    /// Names the properties that remain.
    pub fn warn_of_unused(self) {
        if !self.0.is_empty() {
            let keys = Vec::from_iter(self.0.into_keys());
            eprint(&format!(
                "warning: these properties have no effect here: {}",
                keys.join(", ")
            ));
        }
    }
}
