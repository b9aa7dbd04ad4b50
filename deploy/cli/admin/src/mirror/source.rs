//! Reads the client settings for a source cluster.

use std::collections::BTreeMap;
use std::fmt::Display;

use cli_client::Cluster;
use cli_client::connection_config::ConnectionConfig;
use cli_client::mirrors::MirrorView;
use cli_client::options::config_from_file;
use cli_io::config_files::local_sources;
use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::list::join;
use config::{ClientSettings, JaasConfig, KerberosKeys, Secret, embed_keytab};

use super::args::SourceArgs;

const BOOTSTRAP: &str = "bootstrap.servers";
const JAAS: &str = "sasl.jaas.config";
/// Far above the size of one principal's keys.
const KEYTAB_BYTES_MAX: u64 = 32 << 10;
/// The keys that the inline stores replace.
const STORE_PREFIXES: [&str; 3] = ["ssl.keystore.", "ssl.truststore.", "ssl.key.password"];

impl SourceArgs {
    /// Returns true if the user has named a source.
    pub(super) fn is_given(&self) -> bool {
        !self.source.is_empty() || self.source_config.is_some()
    }

    /// Returns the client keys for the brokers. Placeholders are resolved and stores are read here, because brokers read no
    /// files for a mirror.
    pub(super) fn client_keys(&self) -> Result<BTreeMap<String, Secret>, CliError> {
        let mut keys = BTreeMap::new();
        if let Some(path) = &self.source_config {
            let text = host::read_config_file(path).map_err(|error| self.invalid([error]))?;
            let properties = ClientSettings::properties(&text, local_sources(&host::env_vars()))
                .map_err(|errors| self.invalid(errors))?;
            let settings =
                ClientSettings::from_properties(&properties).map_err(|errors| self.invalid(errors))?;
            cli_client::options::warn_if_plaintext(&text, &path.display().to_string());
            let is_kept = |key: &String| {
                !key.starts_with("config.providers")
                    && !STORE_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
            };
            keys.extend(
                properties
                    .into_iter()
                    .filter(|(key, _)| is_kept(key))
                    .map(|(key, value)| (key, Secret::new(value))),
            );
            if let (Some(KerberosKeys::Keytab(Some(keytab))), Some(jaas)) =
                (settings.kerberos_keys(), keys.get_mut(JAAS))
            {
                *jaas = with_keytab(jaas, keytab).map_err(|error| self.invalid([error]))?;
            }
            let stores = settings
                .tls
                .as_ref()
                .map(tls::inline_stores)
                .transpose()
                .map_err(|error| self.invalid([error]))?;
            keys.extend(
                stores
                    .into_iter()
                    .flatten()
                    .map(|(key, value)| (key.to_owned(), value)),
            );
        }
        let addresses = flatten_lists(&self.source);
        if !addresses.is_empty() {
            keys.insert(BOOTSTRAP.to_owned(), Secret::new(join(addresses, ",")));
        }
        if keys.contains_key(BOOTSTRAP) {
            Ok(keys)
        } else {
            Err(CliError::usage(format!(
                "name the source with --source, or with {BOOTSTRAP} in --source-config"
            )))
        }
    }

    /// Returns the settings with which this command connects. `default` is the address if the user has given none.
    pub(super) fn conn_config(&self, default: &str) -> Result<ConnectionConfig, CliError> {
        let mut config = config_from_file(self.source_config.as_deref())?;
        if !self.source.is_empty() {
            config.brokers = flatten_lists(&self.source);
        }
        if config.brokers.is_empty() {
            config.brokers = default
                .split(',')
                .filter_map(|address| address.parse().ok())
                .collect();
        }
        Ok(config)
    }

    fn invalid(&self, errors: impl IntoIterator<Item = impl Display>) -> CliError {
        let path = self
            .source_config
            .as_ref()
            .map(|path| path.display().to_string())
            .unwrap_or_default();
        CliError::Usage(
            errors
                .into_iter()
                .map(|error| format!("{path}: {error}"))
                .collect(),
        )
    }
}

fn with_keytab(jaas: &Secret, path: &str) -> Result<Secret, String> {
    let (keytab, _) = host::read_with_stamp(path.as_ref(), KEYTAB_BYTES_MAX)
        .map_err(|error| format!("cannot read the keytab {path}: {error}"))?;
    let mut jaas = JaasConfig::parse(jaas.reveal())?;
    embed_keytab(&mut jaas, &keytab);
    Ok(Secret::new(jaas.render()))
}

/// Says which of the two clusters an error is about.
pub(super) fn at_source(error: impl Display) -> CliError {
    CliError::Failed(format!("the source: {error}"))
}

/// Checks that this is the cluster from which a mirror copies.
pub(super) async fn check_cluster_id(source: &mut Cluster, view: &MirrorView) -> Result<(), CliError> {
    let found = source.metadata(&[]).await?.cluster_id.unwrap_or_default();
    if found != view.source_cluster_id {
        return Err(CliError::Failed(format!(
            "it has cluster ID {found:?}, but the mirror copies from {:?}",
            view.source_cluster_id
        )));
    }
    Ok(())
}
