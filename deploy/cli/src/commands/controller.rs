//! `millrace controller`: who has a vote. The controllers decide whether a change is safe.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use millrace_proto::v1::quorum_client::QuorumClient;
use millrace_proto::v1::{RecoverReply, RecoverRequest, VoterChange};

use super::options::{BootstrapArgs, load_client_config};
use crate::address::Address;
use crate::cluster::client::Client;
use crate::cluster::retry::{RETRY_BACKOFF, Retry};
use crate::cluster::{controllers, voters};
use crate::error::{CliError, MAY_STILL_APPLY};
use crate::parse::{CommaList, flatten_lists, parse_duration};
use crate::terminal::table::format_ids;
use crate::terminal::{Style, print, print_json};

/// It asks all the others before it answers.
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// What to do with controllers.
#[derive(Debug, Subcommand)]
pub enum ControllerCommand {
    /// Give a vote to a controller that runs, once it has caught up.
    Add(VoterArgs),
    /// Take the vote from a controller, whether it runs or not. It stays without one until it is added again.
    Remove(VoterArgs),
    /// Go on with the best log that is left, when most controllers have lost their data for good.
    ///
    /// All controllers must run, those that lost their data on empty directories. Changes of the metadata that only those held
    /// are given up, and their old directories must never come back.
    Recover(RecoverQuorumArgs),
}

/// Options of `add` and `remove`.
#[derive(Debug, Args)]
pub struct VoterArgs {
    /// Its node.id.
    #[arg(value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    id: i32,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Ask these controllers instead of a broker, HOST:PORT, separated by commas.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS")]
    controllers: Vec<CommaList<Address>>,
    /// How long to wait until the change is safe.
    #[arg(long, value_name = "SECONDS", default_value = "20", value_parser = parse_duration)]
    timeout: Duration,
}

/// Options of `recover`.
#[derive(Debug, Args)]
pub struct RecoverQuorumArgs {
    /// The controllers, HOST:PORT, separated by commas.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS", required = true)]
    controllers: Vec<CommaList<Address>>,
    /// For controllers that speak TLS: a client.properties with the certificate of a node, or of one of super.users.
    #[arg(long, value_name = "FILE", env = "MILLRACE_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,
    /// Do it; otherwise it is only shown.
    #[arg(long)]
    execute: bool,
}

/// Carries out a command on controllers.
///
/// # Errors
/// What each controller has against it.
pub async fn run(command: &ControllerCommand, style: Style) -> Result<(), CliError> {
    match command {
        ControllerCommand::Add(args) => change_voter(VoterChange::Add, args, style).await,
        ControllerCommand::Remove(args) => change_voter(VoterChange::Remove, args, style).await,
        ControllerCommand::Recover(args) => recover(args, style).await,
    }
}

async fn retry_change(change: VoterChange, args: &VoterArgs) -> Result<(), CliError> {
    let (id, conn_config) = (args.id, args.bootstrap.conn_config()?);
    let retry = || Retry::every(RETRY_BACKOFF).with_timeout(args.timeout);
    if args.controllers.is_empty() {
        let mut client = Client::connect(&conn_config).await?;
        voters::retry_change(retry(), async || {
            voters::change_via_broker(&mut client, change, id).await
        })
        .await?;
    } else {
        let config = conn_config.with_brokers(flatten_lists(&args.controllers));
        for validate_only in [true, false] {
            voters::retry_change(retry(), async || {
                voters::change_via_controllers(&config, change, id, validate_only).await
            })
            .await?;
        }
    }
    Ok(())
}

async fn change_voter(change: VoterChange, args: &VoterArgs, style: Style) -> Result<(), CliError> {
    let id = args.id;
    let timed_out = |_| {
        CliError::Failed(format!(
            "controller {id}: timed out waiting for a response{MAY_STILL_APPLY}; run `millrace status` \
             to list the voters"
        ))
    };
    // The last question begins in time, and says what was waited for.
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
    let mut all = controllers::query_statuses(&config).await;
    controllers::query_discovered(&config, &mut all).await;
    let mut rejections = vec!["cannot recover the quorum:".to_owned()];
    for (address, _) in &all {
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
    print(&match executed {
        true => format!(
            "The quorum is recovering from the log of controller {survivor}; run `millrace status` to \
             see when it becomes the leader."
        ),
        false => format!(
            "With --execute, the quorum recovers from the log of controller {survivor}, and any \
             metadata changes missing from that log are lost."
        ),
    });
}
