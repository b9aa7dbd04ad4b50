//! The schema registry of a local cluster. It never makes the start fail because of a port that the user has not chosen.

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;

use super::args::UpArgs;

const DEFAULT_BROKER_PORT: u16 = 9092;
/// The port that the documentation of every serializer uses.
const DEFAULT_PORT: u16 = 8081;

/// Returns the arguments with the usual port, if this is the usual cluster and the ports are free.
pub fn with_default_port(args: &UpArgs) -> UpArgs {
    let is_free = |port| net::bind(Some("127.0.0.1"), port).is_ok();
    let takes_default =
        || args.port == DEFAULT_BROKER_PORT && (DEFAULT_PORT..).take(args.brokers.into()).all(is_free);
    UpArgs {
        schema_registry_port: args
            .schema_registry_port
            .or_else(|| takes_default().then_some(DEFAULT_PORT)),
        ..args.clone()
    }
}

/// Returns the URLs that the brokers report, separated by commas.
pub async fn urls(conn_config: &ConnectionConfig) -> Option<String> {
    let mut urls = Vec::new();
    for address in &conn_config.brokers {
        let mut client = Client::connect(&conn_config.with_brokers(vec![address.clone()]))
            .await
            .ok()?;
        urls.push(
            broker_report::fetch(&mut client, ReportScope::Broker)
                .await?
                .schema_registry_url?,
        );
    }
    Some(urls.join(","))
}
