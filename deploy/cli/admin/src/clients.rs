//! `millrace clients`: lists who is connected to the brokers, with which library and which API versions.

use clap::Args;
use cli_client::connected_clients::{self, ConnectedClient};
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, table};
use cli_io::terminal::times::format_duration;
use cli_io::terminal::{Style, print, print_json, print_lines};

/// Arguments of `millrace clients`.
#[derive(Debug, Args)]
pub struct ClientsArgs {
    /// Connection options.
    #[command(flatten)]
    at: BootstrapArgs,
    /// Also list the connections of brokers, mirrors and the millrace command.
    #[arg(long)]
    all: bool,
}

/// Lists the clients of all brokers that respond.
///
/// # Errors
/// Fails after printing the list if a broker does not list its clients.
pub fn run(args: &ClientsArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ClientsArgs, style: Style) -> Result<(), CliError> {
    let (mut clients, failures) = connected_clients::list(&args.at.conn_config()?).await?;
    clients.retain(|client| args.all || !client.is_millrace());
    match style {
        Style::Json => print_json(&clients),
        Style::Text if clients.is_empty() && !failures.is_empty() => {}
        Style::Text if clients.is_empty() => print("no clients are connected"),
        Style::Text => {
            let heading = [
                "client ID",
                "host",
                "principal",
                "library",
                "version",
                "brokers",
                "connected",
                "APIs",
            ];
            print_lines(table(&heading, &clients.iter().map(row).collect::<Vec<_>>()));
            for producer in clients.iter().flat_map(|client| &client.slow_on) {
                print(&producer.advice());
            }
        }
    }
    if failures.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(format!(
            "the list is incomplete:\n{}",
            failures.join("\n")
        )))
    }
}

fn row(client: &ConnectedClient) -> Vec<String> {
    let identity = client.identity.clone();
    let or_dash = |text: Option<String>| {
        text.filter(|text| !text.is_empty())
            .unwrap_or_else(|| "-".to_owned())
    };
    let apis: Vec<_> = client
        .apis
        .iter()
        .map(|(name, version)| format!("{name}:{version}"))
        .collect();
    vec![
        or_dash(Some(identity.client_id)),
        identity.host,
        identity.principal,
        or_dash(identity.library),
        or_dash(identity.version),
        format_ids(&Vec::from_iter(client.brokers.iter().copied())),
        format_duration(i64::try_from(client.connected_for_ms).unwrap_or(i64::MAX)),
        apis.join(" "),
    ]
}
