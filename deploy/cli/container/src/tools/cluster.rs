//! The tools that check whether a cluster is up: `kafka-broker-api-versions`, `kafka-cluster` and `cub kafka-ready`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use cli_client::client::Client;
use cli_client::describe::{describe_cluster, describe_controllers};
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::address::Address;
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use cli_io::terminal::table::table;
use cli_io::terminal::{print, print_lines, print_verbatim};

use super::connection::{AnyConnection, Connection};

/// Prints every unfenced broker with the versions of the one that responds. Unlike Kafka's tool, it contacts no other.
pub async fn api_versions(connection: Connection) -> Result<(), CliError> {
    let mut client = connection.connect().await?;
    let cluster = describe_cluster(&mut client).await?;
    let mut versions = Vec::new();
    for (name, key, served) in client.served_apis() {
        let max = served.end();
        versions.push(format!(
            "\t{name}({key}): {} to {max} [usable: {max}]",
            served.start()
        ));
    }
    // Scripts count the lines with `id:` to wait for a number of brokers.
    for broker in cluster.brokers.iter().filter(|broker| !broker.fenced) {
        let rack = broker.rack.as_deref().unwrap_or("null");
        print(&format!(
            "{} (id: {} rack: {rack} isFenced: false) -> (",
            broker.endpoint, broker.id
        ));
        print_verbatim(&versions.join(",\n"));
        print(")");
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ClusterAction {
    ClusterId,
    ListEndpoints,
}

/// Options of `kafka-cluster`.
#[derive(Args)]
pub struct ClusterArgs {
    action: ClusterAction,
    #[command(flatten)]
    connection: AnyConnection,
}

/// Prints the cluster ID or the endpoints.
pub async fn describe(args: ClusterArgs) -> Result<(), CliError> {
    let mut client = args.connection.connect().await?;
    let cluster = if args.connection.bootstrap_controller.is_some() {
        describe_controllers(&mut client).await?
    } else {
        describe_cluster(&mut client).await?
    };
    if args.action == ClusterAction::ClusterId {
        print(&format!("Cluster ID: {}", cluster.cluster_id));
        return Ok(());
    }
    let nodes = cluster.brokers.into_iter().filter(|node| !node.fenced);
    let rows: Vec<_> = nodes
        .map(|node| vec![node.id.to_string(), node.endpoint])
        .collect();
    print_lines(table(&["id", "endpoint"], &rows));
    Ok(())
}

/// Options of `cub kafka-ready`.
#[derive(Args)]
pub struct ReadyArgs {
    #[arg(value_parser = ["kafka-ready"])]
    check: String,
    brokers: usize,
    #[arg(value_parser = parse_duration)]
    timeout: Duration,
    #[arg(long, short, value_name = "HOST:PORT", alias = "bootstrap-servers")]
    bootstrap_broker_list: CommaList<Address>,
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// Waits until enough brokers are unfenced.
pub async fn wait_for_brokers(args: ReadyArgs) -> Result<(), CliError> {
    let connection = Connection {
        bootstrap_server: args.bootstrap_broker_list,
        command_config: args.config,
    };
    let config = connection.bootstrap_args().conn_config()?;
    let check = async || {
        let cluster = describe_cluster(&mut Client::connect(&config).await?).await?;
        let ready = cluster.brokers.iter().filter(|broker| !broker.fenced).count();
        if ready < args.brokers {
            return Err(CliError::Failed(format!(
                "only {ready} of {} brokers are ready",
                args.brokers
            )));
        }
        Ok(())
    };
    Retry::every(RETRY_BACKOFF)
        .with_timeout(args.timeout)
        .with_progress()
        .poll_while(check, Result::is_err)
        .await
}
