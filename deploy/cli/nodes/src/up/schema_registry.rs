//! The schema registry of a local cluster. It never makes the start fail because of a port that the user has not chosen.

use std::path::Path;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_io::terminal::eprint;
use host::{OsDisk, replace_file};

use super::args::UpArgs;

const URLS_FILE: &str = "schema-registry.urls";
const DEFAULT_BROKER_PORT: u16 = 9092;
/// The port that the documentation of every serializer uses.
const DEFAULT_PORT: u16 = 8081;

/// Returns the arguments with the usual port, if this is the usual cluster and the ports are free.
pub fn with_default_port(args: &UpArgs) -> UpArgs {
    let takes_default =
        || args.port == DEFAULT_BROKER_PORT && (DEFAULT_PORT..).take(args.brokers.into()).all(is_free);
    UpArgs {
        schema_registry_port: args
            .schema_registry_port
            .or_else(|| takes_default().then_some(DEFAULT_PORT)),
        ..args.clone()
    }
}

/// Returns the ports of the last start, with 0 for one that is in use, so that applications keep their URL.
pub fn last_ports(args: &UpArgs, dir: &Path) -> Vec<u16> {
    if args.schema_registry_port.is_some() {
        return Vec::new();
    }
    let urls = host::read_config_file(&dir.join(URLS_FILE)).unwrap_or_default();
    let free_port = |url: &str| url.rsplit(':').next()?.parse().ok().filter(|port| is_free(*port));
    urls.trim()
        .split(',')
        .map(|url| free_port(url).unwrap_or(0))
        .collect()
}

/// Stores the result of [`urls`] for the next start.
pub fn store_urls(dir: &Path, urls: &str) {
    if let Err(error) = replace_file(&OsDisk, &dir.join(URLS_FILE), urls.as_bytes()) {
        eprint(&format!(
            "warning: the schema registry may get other ports at the next start: {error}"
        ));
    }
}

fn is_free(port: u16) -> bool {
    net::bind(Some("127.0.0.1"), port).is_ok()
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
