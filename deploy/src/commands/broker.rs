//! `millrace broker drain`.

use clap::{Args, Subcommand};
use serde_json::json;

use super::options::Bootstrap;
use crate::cluster::client::Client;
use crate::moves::mover::Pace;
use crate::moves::picture::Picture;
use crate::moves::{drain, proposal};
use crate::outcome::Failure;
use crate::terminal::table::{counted, numbers};
use crate::terminal::{Style, say, say_json};
use crate::typed::{List, all};

/// What to do with brokers.
#[derive(Debug, Subcommand)]
pub enum BrokerCommand {
    /// Move every replica off brokers, whether they run or not, and unregister them.
    ///
    /// Refused when the others cannot hold it all. If it is interrupted, the moves in progress go on, and the same command does the
    /// rest.
    Drain(DrainArgs),
}

/// Options of `drain`.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// Their node.id; name all that are to go, so that nothing is copied twice.
    #[arg(value_name = "ID", required = true)]
    ids: Vec<List<i32>>,
    #[command(flatten)]
    bootstrap: Bootstrap,
    #[command(flatten)]
    pace: Pace,
    /// Only show what would move.
    #[arg(long)]
    dry_run: bool,
    /// Give up a drain that was interrupted: the brokers keep what they still have, and take replicas again.
    #[arg(long, conflicts_with = "dry_run")]
    cancel: bool,
}

/// Carries out a command on brokers.
///
/// # Errors
/// When it is refused, or the cluster does not answer.
pub async fn run(BrokerCommand::Drain(args): &BrokerCommand, style: Style) -> Result<(), Failure> {
    let (access, mut ids) = (args.bootstrap.access()?, all(&args.ids));
    ids.sort_unstable();
    ids.dedup();
    let picture = Picture::take(&mut Client::connect(&access).await?).await?;
    let is_known = |id: i32| {
        picture.brokers.contains_key(&id) || picture.partitions.values().any(|placed| placed.lies_on(&[id]))
    };
    if let Some(id) = ids.iter().find(|id| !is_known(**id)) {
        return Err(Failure::Refused(format!(
            "broker {id} is not registered and holds nothing; `millrace status` shows the brokers"
        )));
    }
    let named = numbers(&ids);
    let (text, fields) = if args.dry_run {
        let targets = drain::planned(&picture, &ids)?;
        (
            proposal::lines(&picture, &targets).join("\n"),
            proposal::json(&picture, &targets, false),
        )
    } else if args.cancel {
        drain::cancel(&access, &ids).await?;
        (
            format!("The drain of {named} is cancelled."),
            json!({ "cancelled": ids }),
        )
    } else {
        let moved = drain::run(&access, &ids, args.pace).await?;
        let text = format!(
            "{} moved. Empty, unregistered and to be stopped: {named}.",
            counted(moved, "partition")
        );
        (text, json!({ "unregistered": ids, "moved": moved }))
    };
    match style {
        Style::Text => text.lines().for_each(say),
        Style::Json => say_json(&fields),
    }
    Ok(())
}
