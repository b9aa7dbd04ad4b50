//! The settings of a console.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use audit::AuditLog;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cli_client::connection_config::ConnectionConfig;
use cli_io::address::Address;
use config::{Secret, format_host_port};
use host::{Entropy as _, OsEntropy};
use tls::Tls;

/// The default port, and the default time between samples.
pub const DEFAULT_PORT: u16 = 9080;
pub const DEFAULT_INTERVAL: Duration = Duration::from_secs(5);

/// The way in which a user proves who they are.
#[derive(Debug)]
pub enum Authentication {
    /// A session that is opened with the token uses the console's own credentials.
    Token {
        token: Secret,
        /// A token that the operator has supplied is never printed.
        is_generated: bool,
    },
    /// Users sign in at these brokers with their SASL credentials.
    SignIn(Vec<Address>),
}

/// The settings of a console.
#[derive(Debug)]
pub struct ConsoleSettings {
    /// The console's own connection to the cluster.
    pub conn_config: ConnectionConfig,
    /// The file that `conn_config` came from, for the commands that the pages show.
    pub command_config: Option<PathBuf>,
    pub controllers: Vec<Address>,
    pub authentication: Authentication,
    /// The console's certificate. `None` serves plain HTTP.
    pub tls: Option<Arc<Tls>>,
    /// The accepted names in the Host header besides those of loopback. The first is used in the printed address.
    pub hosts: Vec<String>,
    /// The name in the header, instead of the cluster's ID.
    pub cluster_name: Option<String>,
    pub is_read_only: bool,
    pub audit: AuditLog,
    pub interval: Duration,
}

impl ConsoleSettings {
    /// Returns the settings for a console on loopback, with a new token.
    pub fn local(
        conn_config: ConnectionConfig,
        command_config: Option<PathBuf>,
        controllers: Vec<Address>,
    ) -> Self {
        Self {
            conn_config,
            command_config,
            controllers,
            authentication: Authentication::Token {
                token: Secret::new(random_token()),
                is_generated: true,
            },
            tls: None,
            hosts: Vec::new(),
            cluster_name: None,
            is_read_only: false,
            audit: AuditLog::default(),
            interval: DEFAULT_INTERVAL,
        }
    }

    /// Returns the address to open in a browser.
    pub fn url(&self, port: u16) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let authority = format_host_port(self.hosts.first().map_or("127.0.0.1", String::as_str), port);
        match &self.authentication {
            Authentication::Token {
                token,
                is_generated: true,
            } => format!("{scheme}://{authority}/?token={}", token.reveal()),
            _ => format!("{scheme}://{authority}/"),
        }
    }
}

/// Returns 192 random bits in a form that needs no escaping.
pub fn random_token() -> String {
    let mut bytes = [0; 24];
    OsEntropy.fill(&mut bytes);
    URL_SAFE_NO_PAD.encode(bytes)
}
