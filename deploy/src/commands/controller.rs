//! `millrace controller`: what is asked of controllers themselves. They decide whether it is safe.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use millrace_proto::v1::quorum_client::QuorumClient;
use millrace_proto::v1::{RecoverReply, RecoverRequest};
use tokio::time::timeout;

use super::options::configured;
use crate::address::Address;
use crate::cluster::access::Access;
use crate::cluster::controllers;
use crate::outcome::Failure;
use crate::terminal::table::numbers;
use crate::terminal::{Style, say, say_json};

/// It asks all the others before it answers.
const PATIENCE: Duration = Duration::from_secs(10);

/// What to do with controllers.
#[derive(Debug, Subcommand)]
pub enum ControllerCommand {
    /// Go on with the best log that is left, when most controllers have lost their data for good.
    ///
    /// All controllers must run, those that lost their data on empty directories. Changes of the metadata that only those held
    /// are given up, and their old directories must never come back.
    Recover(RecoverArgs),
}

/// Options of `recover`.
#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// The controllers, HOST:PORT, separated by commas.
    #[arg(
        long,
        value_name = "HOST:PORT",
        value_delimiter = ',',
        env = "MILLRACE_CONTROLLERS",
        required = true
    )]
    controllers: Vec<Address>,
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
pub async fn run(ControllerCommand::Recover(args): &ControllerCommand, style: Style) -> Result<(), Failure> {
    let access = configured(args.command_config.as_deref(), &host::environment())?;
    let mut refusals = vec!["no controller goes on with its log:".to_owned()];
    for address in &args.controllers {
        let answer = timeout(PATIENCE, recover(address, &access, args.execute)).await;
        match answer.unwrap_or_else(|_| Err(format!("silent for {} s", PATIENCE.as_secs()))) {
            Ok(reply) => {
                show(&reply, args.execute, style);
                return Ok(());
            }
            Err(why) => refusals.push(format!("{address}: {why}")),
        }
    }
    Err(Failure::Refused(refusals.join("\n")))
}

async fn recover(address: &Address, access: &Access, execute: bool) -> Result<RecoverReply, String> {
    let channel = controllers::channel(address, access.clone(), PATIENCE).await?;
    match QuorumClient::new(channel)
        .recover(RecoverRequest { execute })
        .await
    {
        Ok(reply) => Ok(reply.into_inner()),
        Err(status) if status.code() == tonic::Code::Unimplemented => {
            Err("it is of a release that cannot; start it with this one".to_owned())
        }
        Err(status) => Err(status.message().to_owned()),
    }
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
