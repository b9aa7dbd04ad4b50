//! `millrace controller`: changes the quorum's voters. The controllers decide whether a change is safe.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use cli_client::client::Client;
use cli_client::controller_set::ControllerQuery;
use cli_client::options::{BootstrapArgs, load_client_config};
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::{controllers, permissions, voters};
use cli_io::address::Address;
use cli_io::command::CommandFuture;
use cli_io::duration::parse_duration;
use cli_io::error::{CliError, MAY_STILL_APPLY};
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::table::format_ids;
use cli_io::terminal::{Style, print, print_dry_run, print_json};
use findings::snapshot::ForeignController;
use grpc::v1::quorum_client::QuorumClient;
use grpc::v1::{RecoverReply, RecoverRequest, VoterChange};
use metadata::security::Operation;

/// A controller queries all other controllers before it responds.
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// Controller subcommands.
#[derive(Debug, Subcommand)]
pub enum ControllerCommand {
    /// Make a running controller a voter, once it has caught up.
    Add(VoterArgs),
    /// Remove a controller from the voters, whether it is running or not. It remains a non-voter until it is added
    /// again.
    Remove(VoterArgs),
    /// Recover the quorum from the best remaining log, after a majority of controllers have permanently lost their
    /// data.
    ///
    /// All controllers must be running; start those that lost their data with empty directories. Metadata changes that
    /// only they held are lost, and their old directories must never be used again.
    Recover(RecoverQuorumArgs),
}

/// Options of `add` and `remove`.
#[derive(Debug, Args)]
pub struct VoterArgs {
    /// The controller's node.id.
    #[arg(value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    id: i32,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Contact these controllers directly instead of a broker: comma-separated HOST:PORT.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS")]
    controllers: Vec<CommaList<Address>>,
    /// Maximum time to wait until the change is safe.
    #[arg(long, value_name = "SECONDS", default_value = "20", value_parser = parse_duration)]
    timeout: Duration,
    /// Have the active controller check the change without making it. This needs a direct connection to it.
    #[arg(long)]
    dry_run: bool,
}

/// Options of `recover`.
#[derive(Debug, Args)]
pub struct RecoverQuorumArgs {
    /// The controllers: comma-separated HOST:PORT.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS", required = true)]
    controllers: Vec<CommaList<Address>>,
    /// For controllers that use TLS: a client.properties with the certificate of a node or of a principal in
    /// super.users.
    #[arg(short = 'F', long, value_name = "FILE", env = "MILLRACE_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,
    /// Perform the recovery; without this flag, only show the plan.
    #[arg(long)]
    execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
}

/// Runs a `controller` subcommand.
///
/// # Errors
/// Returns the controllers' reasons for rejecting the change.
pub fn run(command: &ControllerCommand, style: Style) -> CommandFuture<'_> {
    match command {
        ControllerCommand::Add(args) => Box::pin(change_voter(VoterChange::Add, args, style)),
        ControllerCommand::Remove(args) => Box::pin(change_voter(VoterChange::Remove, args, style)),
        ControllerCommand::Recover(args) => Box::pin(recover(args, style)),
    }
}

async fn retry_change(change: VoterChange, args: &VoterArgs) -> Result<(), CliError> {
    let id = args.id;
    let conn_config = args.bootstrap.conn_config()?;
    let retry = || Retry::every(RETRY_BACKOFF).with_timeout(args.timeout);
    if args.controllers.is_empty() {
        let mut client = Client::connect(&conn_config).await?;
        voters::retry_change(retry(), async || {
            voters::change_via_broker(&mut client, change, id).await
        })
        .await?;
    } else {
        let controllers = flatten_lists(&args.controllers);
        let query = args.bootstrap.controller_query(&conn_config, controllers).await?;
        for validate_only in [true, false] {
            voters::retry_change(retry(), async || {
                voters::change_via_controllers(&query, change, id, validate_only).await
            })
            .await?;
        }
    }
    Ok(())
}

/// Kafka's requests have no validation mode, so this contacts the controllers even without --controllers.
async fn validate_change(change: VoterChange, args: &VoterArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.bootstrap.conn_config()?;
    if args.controllers.is_empty() {
        permissions::check_cluster(&mut Client::connect(&conn_config).await?, Operation::Alter).await?;
    }
    let query = args
        .bootstrap
        .controller_query(&conn_config, flatten_lists(&args.controllers))
        .await?;
    let retry = Retry::every(RETRY_BACKOFF).with_timeout(args.timeout);
    voters::retry_change(retry, async || {
        voters::change_via_controllers(&query, change, args.id, true).await
    })
    .await?;
    let verb = if change == VoterChange::Add {
        "add"
    } else {
        "remove"
    };
    print_dry_run(&format!("{verb} controller {} as a voter", args.id), style);
    Ok(())
}

async fn change_voter(change: VoterChange, args: &VoterArgs, style: Style) -> Result<(), CliError> {
    if args.dry_run {
        return validate_change(change, args, style).await;
    }
    let id = args.id;
    let timed_out = |_| {
        CliError::Failed(format!(
            "controller {id}: timed out waiting for a response{MAY_STILL_APPLY}; run `millrace status` \
             to list the voters"
        ))
    };
    // The extra time lets the last attempt finish and report what it was waiting for.
    tokio::time::timeout(args.timeout + RPC_TIMEOUT, retry_change(change, args))
        .await
        .map_err(timed_out)??;
    match (style, change == VoterChange::Add) {
        (Style::Json, votes) => print_json(&serde_json::json!({ "controller": id, "votes": votes })),
        (Style::Text, true) => print(&format!("Controller {id} is now a voter.")),
        (Style::Text, false) => print(&format!(
            "Controller {id} is no longer a voter and can be stopped."
        )),
    }
    Ok(())
}

async fn recover(args: &RecoverQuorumArgs, style: Style) -> Result<(), CliError> {
    let config = load_client_config(args.command_config.as_deref(), &host::env_vars())?
        .with_brokers(flatten_lists(&args.controllers));
    let found = ControllerQuery::new(config.clone()).run().await;
    let mut rejections = vec!["cannot recover the quorum:".to_owned()];
    rejections.extend(found.foreign.iter().map(ForeignController::problem));
    for (address, _) in &found.responses {
        let request = RecoverRequest {
            execute: args.execute,
        };
        let send = async |channel| QuorumClient::new(channel).recover(request).await;
        match controllers::call(address, config.clone(), RPC_TIMEOUT, send).await {
            Ok(reply) => {
                print_recovery(&reply, args.execute, style);
                return Ok(());
            }
            Err(reason) => rejections.push(format!("{address}: {reason}")),
        }
    }
    Err(CliError::Failed(rejections.join("\n")))
}

fn print_recovery(RecoverReply { survivor, lost }: &RecoverReply, executed: bool, style: Style) {
    if style == Style::Json {
        return print_json(&serde_json::json!({ "survivor": survivor, "lost": lost, "executed": executed }));
    }
    print(&format!(
        "Controllers that have lost their data: {}.",
        format_ids(lost)
    ));
    print(&if executed {
        format!(
            "The quorum is recovering from the log of controller {survivor}; run `millrace status` to \
             see when it becomes the leader. If it then rejects brokers, run `millrace metadata restore`."
        )
    } else {
        format!(
            "With --execute, the quorum recovers from the log of controller {survivor}, and any \
             metadata changes missing from that log are lost."
        )
    });
}
