//! The connection options that Kafka's tools share.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::BootstrapArgs;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::{Cluster, active_controller};
use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use cli_io::parse::CommaList;

/// Kafka's `default.api.timeout.ms`. An init container relies on it if it starts before the broker.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The brokers, and the client settings for them.
#[derive(Args)]
pub struct Connection {
    #[arg(long, short, value_name = "HOST:PORT", value_parser = parse_addresses, alias = "broker-list")]
    pub bootstrap_server: CommaList<Address>,
    #[arg(long, value_name = "FILE", aliases = ["producer.config", "consumer.config", "admin.config"])]
    pub command_config: Option<PathBuf>,
}

impl Connection {
    /// Returns the same options of a `millrace` command.
    pub fn bootstrap_args(&self) -> BootstrapArgs {
        BootstrapArgs {
            bootstrap: vec![self.bootstrap_server.clone()],
            command_config: self.command_config.clone(),
        }
    }

    /// Waits for a broker that is still starting.
    pub async fn connect(&self) -> Result<Client, CliError> {
        wait_for_broker(&self.bootstrap_args().conn_config()?).await
    }

    /// Like [`Self::connect`], for requests that need other brokers.
    pub async fn cluster(&self) -> Result<Cluster, CliError> {
        Ok(Cluster::connect(self.connect().await?.conn_config()).await?)
    }
}

/// The brokers or the controllers, and the client settings for them.
#[derive(Args)]
pub struct AnyConnection {
    #[arg(
        long,
        short,
        value_name = "HOST:PORT", value_parser = parse_addresses,
        required_unless_present = "bootstrap_controller"
    )]
    bootstrap_server: Option<CommaList<Address>>,
    #[arg(
        long,
        short = 'C',
        value_name = "HOST:PORT", value_parser = parse_addresses,
        conflicts_with = "bootstrap_server"
    )]
    pub bootstrap_controller: Option<CommaList<Address>>,
    #[arg(long, short, value_name = "FILE", alias = "config")]
    command_config: Option<PathBuf>,
}

impl AnyConnection {
    /// Waits for one of the nodes.
    pub async fn connect(&self) -> Result<Client, CliError> {
        let addresses = self
            .bootstrap_server
            .as_ref()
            .or(self.bootstrap_controller.as_ref());
        let connection = Connection {
            bootstrap_server: addresses.expect("one is required").clone(),
            command_config: self.command_config.clone(),
        };
        connection.connect().await
    }

    /// Waits for a broker or for the active controller.
    pub async fn connect_to_active(&self) -> Result<Client, CliError> {
        let client = self.connect().await?;
        if self.bootstrap_controller.is_none() {
            return Ok(client);
        }
        active_controller::connect(client.conn_config()).await
    }
}

/// Waits for a broker that is still starting.
pub async fn wait_for_broker(config: &ConnectionConfig) -> Result<Client, CliError> {
    let connected = Retry::every(RETRY_BACKOFF)
        .with_timeout(CONNECT_TIMEOUT)
        .with_progress()
        .poll_while(
            async || Client::connect(config).await,
            |result| matches!(result, Err(ClientError::Unreachable(_))),
        );
    Ok(connected.await?)
}

/// Java takes an empty host for this machine.
pub fn parse_addresses(text: &str) -> Result<CommaList<Address>, String> {
    let with_host = |address: &str| match address.strip_prefix(':') {
        Some(port) => format!("localhost:{port}"),
        None => address.to_owned(),
    };
    Vec::from_iter(text.split(',').map(with_host)).join(",").parse()
}
