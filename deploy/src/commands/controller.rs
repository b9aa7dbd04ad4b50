//! `millrace controller`: who has a vote. The controllers decide whether a change is safe.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use millrace_proto::v1::quorum_client::QuorumClient;
use millrace_proto::v1::{RecoverReply, RecoverRequest, VoterChange};

use super::options::{Bootstrap, configured};
use crate::address::Address;
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::client::Client;
use crate::cluster::{controllers, voters};
use crate::outcome::{Failure, STILL_OPEN};
use crate::terminal::table::numbers;
use crate::terminal::{Style, say, say_json};
use crate::typed::{List, all, seconds};

/// It asks all the others before it answers.
const PATIENCE: Duration = Duration::from_secs(10);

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
    Recover(RecoverArgs),
}

/// Options of `add` and `remove`.
#[derive(Debug, Args)]
pub struct VoterArgs {
    /// Its node.id.
    #[arg(value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    id: i32,
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Ask these controllers instead of a broker, HOST:PORT, separated by commas.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS")]
    controllers: Vec<List<Address>>,
    /// How long to wait until the change is safe.
    #[arg(long, value_name = "SECONDS", default_value = "20", value_parser = seconds)]
    timeout: Duration,
}

/// Options of `recover`.
#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// The controllers, HOST:PORT, separated by commas.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS", required = true)]
    controllers: Vec<List<Address>>,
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
pub async fn run(command: &ControllerCommand, style: Style) -> Result<(), Failure> {
    match command {
        ControllerCommand::Add(args) => change(VoterChange::Add, args, style).await,
        ControllerCommand::Remove(args) => change(VoterChange::Remove, args, style).await,
        ControllerCommand::Recover(args) => recover(args, style).await,
    }
}

async fn insist(change: VoterChange, args: &VoterArgs) -> Result<(), Failure> {
    let (id, access) = (args.id, args.bootstrap.access()?);
    let again = || Again::every(PAUSE).within(args.timeout);
    if args.controllers.is_empty() {
        let mut client = Client::connect(&access).await?;
        voters::insist(again(), async || {
            voters::through_broker(&mut client, change, id).await
        })
        .await?;
    } else {
        let named = access.to(all(&args.controllers));
        for validate_only in [true, false] {
            voters::insist(again(), async || {
                voters::at_controllers(&named, change, id, validate_only).await
            })
            .await?;
        }
    }
    Ok(())
}

async fn change(change: VoterChange, args: &VoterArgs, style: Style) -> Result<(), Failure> {
    let id = args.id;
    let silent = |_| {
        Failure::Refused(format!(
            "controller {id}: no answer in time{STILL_OPEN}; `millrace status` shows who has a vote"
        ))
    };
    // The last question begins in time, and says what was waited for.
    tokio::time::timeout(args.timeout + PATIENCE, insist(change, args))
        .await
        .map_err(silent)??;
    match (style, change == VoterChange::Add) {
        (Style::Json, votes) => say_json(&serde_json::json!({ "controller": id, "votes": votes })),
        (Style::Text, true) => say(&format!("Controller {id} has a vote.")),
        (Style::Text, false) => say(&format!(
            "Controller {id} has no vote any more, and can be stopped."
        )),
    }
    Ok(())
}

async fn recover(args: &RecoverArgs, style: Style) -> Result<(), Failure> {
    let named = configured(args.command_config.as_deref(), &host::env_vars())?.to(all(&args.controllers));
    let mut all = controllers::statuses(&named).await;
    controllers::ask_the_rest(&named, &mut all).await;
    let mut refusals = vec!["no controller goes on with its log:".to_owned()];
    for (address, _) in &all {
        let request = RecoverRequest {
            execute: args.execute,
        };
        let ask = async |channel| QuorumClient::new(channel).recover(request).await;
        match controllers::call(address, named.clone(), PATIENCE, ask).await {
            Ok(reply) => {
                show(&reply, args.execute, style);
                return Ok(());
            }
            Err(why) => refusals.push(format!("{address}: {why}")),
        }
    }
    Err(Failure::Refused(refusals.join("\n")))
}

fn show(RecoverReply { survivor, lost }: &RecoverReply, executed: bool, style: Style) {
    if style == Style::Json {
        return say_json(&serde_json::json!({ "survivor": survivor, "lost": lost, "executed": executed }));
    }
    say(&format!(
        "Controllers that have lost their data: {}.",
        numbers(lost)
    ));
    say(&match executed {
        true => format!(
            "The quorum goes on with the log of controller {survivor}; `millrace status` shows when it leads."
        ),
        false => format!(
            "With --execute the quorum goes on with the log of controller {survivor}, and gives up what that lacks."
        ),
    });
}
