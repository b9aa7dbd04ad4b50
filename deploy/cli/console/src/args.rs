//! The command line of `console`.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use cli_client::options::ControllerArgs;
use cli_client::profiles::ProfileStore;
use cli_io::address::Address;
use cli_io::duration::seconds_in;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use config::{ClientSettings, Secret, Store, StoreType, split_host_port};
use tls::Tls;

use super::settings::{Authentication, ConsoleSettings, DEFAULT_INTERVAL, DEFAULT_PORT};

/// A shorter token could be guessed.
const TOKEN_LENGTH_MIN: usize = 16;

/// Options of `console`.
#[derive(Debug, Args)]
pub struct ConsoleArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// The address to listen on. Any but a loopback address needs --tls-keystore, and implies --sign-in.
    #[arg(long, value_name = "HOST:PORT", default_value_t = Address { host: "127.0.0.1".to_owned(), port: DEFAULT_PORT })]
    pub listen: Address,
    /// Serve the metric millrace_findings at /metrics on this address, without TLS or a login.
    #[arg(long, value_name = "HOST:PORT")]
    pub metrics_listener: Option<Address>,
    /// A name or IP address under which browsers reach the console; may be repeated. Requests for other names are
    /// rejected, except for those of loopback and of --listen.
    #[arg(long = "allowed-host", value_name = "NAME")]
    allowed_hosts: Vec<CommaList<String>>,
    /// Serve HTTPS with a PEM file that holds the private key and the certificate chain, or with a directory that holds
    /// tls.key and tls.crt. They are reloaded when they change.
    #[arg(long, value_name = "PATH")]
    tls_keystore: Option<PathBuf>,
    /// Make users sign in with their SASL name and password instead of a token. Their ACLs decide what they see and do.
    #[arg(long)]
    sign_in: bool,
    /// The brokers' SASL listener at which users sign in, if it is not that of --bootstrap. Implies --sign-in.
    #[arg(long, value_name = "HOST:PORT")]
    sign_in_bootstrap: Vec<CommaList<Address>>,
    /// Read the token from this file, instead of printing a new one.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["sign_in", "sign_in_bootstrap"])]
    token_file: Option<PathBuf>,
    /// The cluster's name in the header of the pages. By default it is the profile's name, or else the cluster ID.
    #[arg(long, value_name = "NAME", env = "MILLRACE_CLUSTER_NAME")]
    cluster_name: Option<String>,
    /// Append sign-ins, changes and the pages that users open to this file, as the nodes do with audit.log.file.
    #[arg(long, value_name = "FILE")]
    pub audit_log: Option<PathBuf>,
    /// Turn off all changes.
    #[arg(long)]
    read_only: bool,
    /// The time between samples of the status, the traffic and the lag.
    #[arg(long, value_name = "SECONDS", default_value_t = DEFAULT_INTERVAL.as_secs(), value_parser = seconds_in(1..=300))]
    interval: u64,
}

impl ConsoleArgs {
    /// Returns the settings for a listener that is or is not restricted to loopback.
    ///
    /// # Errors
    /// A usage error if they would be unsafe, or a file cannot be read.
    pub fn settings(&self, is_loopback: bool) -> Result<ConsoleSettings, CliError> {
        let mut settings = ConsoleSettings::local(
            self.at.bootstrap.conn_config()?,
            self.at.bootstrap.command_config.clone(),
            flatten_lists(&self.at.controllers),
        );
        settings.hosts = self.hosts();
        let problems = [
            (
                self.tls_keystore.is_none(),
                "it needs TLS: add --tls-keystore FILE",
            ),
            (
                self.token_file.is_some(),
                "users must sign in: remove --token-file",
            ),
            (
                settings.hosts.is_empty(),
                "it must know its name: add --allowed-host NAME",
            ),
        ];
        let problems = problems.iter().filter(|(applies, _)| *applies && !is_loopback);
        let problems: Vec<_> = problems
            .map(|(_, text)| format!("other machines can reach {}, so {text}", self.listen))
            .collect();
        if !problems.is_empty() {
            return Err(CliError::Usage(problems));
        }
        if !self.sign_in_bootstrap.is_empty() {
            settings.authentication = Authentication::SignIn(flatten_lists(&self.sign_in_bootstrap));
        } else if self.sign_in || !is_loopback {
            settings.authentication = Authentication::SignIn(settings.conn_config.brokers.clone());
        } else if let Some(path) = &self.token_file {
            settings.authentication = Authentication::Token {
                token: read_token(path)?,
                is_generated: false,
            };
        }
        settings.tls = self.tls_keystore.as_deref().map(open_keystore).transpose()?;
        settings.cluster_name = self
            .cluster_name
            .clone()
            .or_else(|| profile_name(settings.command_config.as_deref()?));
        settings.is_read_only = self.read_only;
        settings.interval = std::time::Duration::from_secs(self.interval);
        Ok(settings)
    }

    fn hosts(&self) -> Vec<String> {
        let is_wildcard = self
            .listen
            .host
            .parse()
            .is_ok_and(|ip: IpAddr| ip.is_unspecified());
        let names = flatten_lists(&self.allowed_hosts)
            .into_iter()
            .chain((!is_wildcard).then(|| self.listen.host.clone()));
        // People also paste the whole URL.
        names
            .map(|name| {
                host_name(
                    name.rsplit("://")
                        .next()
                        .unwrap_or_default()
                        .trim_end_matches('/'),
                )
            })
            .collect()
    }
}

/// Returns the host of `HOST` or `HOST:PORT` in lower case, without the brackets of an IPv6 address.
pub fn host_name(authority: &str) -> String {
    let host = match authority.parse::<IpAddr>() {
        Ok(_) => authority,
        Err(_) => split_host_port(authority).map_or(authority, |(host, _)| host),
    };
    host.trim_matches(['[', ']'])
        .trim_end_matches('.')
        .to_ascii_lowercase()
}

/// A profile reaches a command as the file of `--command-config`.
fn profile_name(command_config: &Path) -> Option<String> {
    let name = command_config.file_stem()?.to_str()?;
    (ProfileStore::locate().ok()?.path(name) == command_config).then(|| name.to_owned())
}

fn read_token(path: &Path) -> Result<Secret, CliError> {
    let invalid = |reason: String| CliError::usage(format!("--token-file {}: {reason}", path.display()));
    let text = host::read_config_file(path).map_err(|error| invalid(error.to_string()))?;
    match text.trim() {
        token if token.len() >= TOKEN_LENGTH_MIN => Ok(Secret::new(token)),
        _ => Err(invalid(format!(
            "a token needs at least {TOKEN_LENGTH_MIN} characters"
        ))),
    }
}

fn open_keystore(path: &Path) -> Result<Arc<Tls>, CliError> {
    let defaults = ClientSettings::parse("security.protocol=SSL")
        .ok()
        .and_then(|config| config.tls);
    let mut settings = defaults.expect("the SSL protocol has default TLS settings");
    let store = |path| Store::File {
        path,
        store_type: StoreType::Pem,
        password: None,
    };
    let chain = if path.is_dir() {
        path.join("tls.crt")
    } else {
        path.to_owned()
    };
    // No client certificate is verified, but an image may lack the system's trust store, which is the default.
    settings.key_store = Some(store(path.to_owned()));
    settings.trust_store = Some(store(chain));
    Tls::open(&settings).map_err(|error| CliError::usage(format!("--tls-keystore: {error}")))
}
